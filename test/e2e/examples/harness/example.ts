/** Brings an example up, tests it, and destroys it. */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { listLabMachines } from "../../../../lab/cli/fault/members.ts";
import { takeLabInventory } from "../../../../lab/machines/inventory.ts";
import { waitFor } from "../../../support/poll.ts";
import { inside, labEnvironment, make, pointSdkAt } from "../../lab/support.ts";
import { account } from "./account.ts";
import { copyOut, exampleFolder } from "./project.ts";
import { ExampleStack } from "./stack.ts";

/** What a test does between the `up` of an example and its end. */
export type Body = (stack: ExampleStack, context: TestContext) => Promise<void>;

/** Options of an example. */
export interface ExampleOptions {
  /** Folder of its project; by default the folder of its name in examples/. */
  readonly project?: string;
  /** Creates a project and returns its folder, in place of a copy of `project`. */
  readonly create?: () => Promise<string>;
  /** Name of its stack; `dev` by default. */
  readonly stackName?: string;
  /** What is done before the first `up`. */
  readonly prepare?: Body;
  /** Destroys the stack, in place of a plain `pulumi destroy`. */
  readonly destroy?: Body;
  /** What is done after `destroy`, before the account must be as it was. */
  readonly finish?: Body;
  /** Time limit of its first `up`, in seconds; 600 by default. */
  readonly upSeconds?: number;
}

/** Whether the lab is left to the next example. */
const keep = process.env["EXAMPLE_KEEP"] === "1";

async function down(): Promise<void> {
  const outcome = await make("down", {}, 180);
  assert.equal(outcome.code, 0, outcome.stdout + outcome.stderr);
}

/** The lab, which is started unless it runs: empty except for what every account has. */
async function lab(): Promise<Record<string, string>> {
  const outcome = await make("lab", {}, 1800);
  assert.equal(outcome.code, 0, outcome.stdout + outcome.stderr);
  return labEnvironment();
}

/**
 * Registers the test of an example. A copy of its project outside the checkout, with the packed
 * component, is built in the lab and tested by the body. A second `up` must change nothing. Then it
 * is destroyed, and nothing may be left.
 */
export function example(name: string, body: Body, options: ExampleOptions = {}): void {
  after(async () => {
    if (keep) return;
    await down();
    for (const [kind, things] of Object.entries(takeLabInventory()))
      assert.deepEqual(things, [], kind);
  });
  test(`example ${name}`, async (context) => {
    const { stackName = "dev" } = options;
    const environment = { ...(await lab()), PULUMI_STACK: stackName };
    pointSdkAt(environment);
    const folder = await (options.create?.() ??
      copyOut(options.project ?? join(exampleFolder, name)));
    const stack = new ExampleStack(folder, environment);
    const timed = async (what: string, work: () => Promise<unknown>): Promise<void> => {
      const started = performance.now();
      await work();
      const seconds = (performance.now() - started) / 1000;
      context.diagnostic(`${name}: ${what} took ${seconds.toFixed(0)} s`);
    };
    const before = await account();
    try {
      await stack.pulumi(["stack", "init", stackName]);
      await options.prepare?.(stack, context);
      await timed("up", () => stack.up(options.upSeconds));
      await timed("the test", () => body(stack, context));
      await timed("up without a change", () => stack.upWithoutChange());
      await timed("destroy", () => options.destroy?.(stack, context) ?? stack.destroy());
      await options.finish?.(stack, context);
      // The lab's world follows the records of the API within moments.
      await waitFor("nothing that destroy left", 30, async () => {
        assert.deepEqual(await account(), before);
        return true;
      });
      await stack.pulumi(["stack", "rm", "--yes", stackName]);
    } catch (error) {
      context.diagnostic(await journals().catch(String));
      // Leftovers would block the next example.
      await down().catch(() => undefined);
      throw error;
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  });
}

/** The ends of all machines' journals, for the message of a failure. */
async function journals(): Promise<string> {
  const machines = (await listLabMachines()).filter(({ leaderPid }) => leaderPid !== undefined);
  const ends = await Promise.all(
    machines.map(async ({ id, address = "", leaderPid = 0 }) => {
      const journal = ["journalctl", "--lines=40", "--output=short-precise", "--no-pager"];
      const { stdout } = await inside(leaderPid, journal, { timeoutSeconds: 30 });
      return `${id} ${address}:\n${stdout}`;
    }),
  );
  return ends.join("\n");
}
