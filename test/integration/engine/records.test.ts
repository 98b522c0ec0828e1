/** Tests the records and the order of a roll with the real engine, and with both Pulumi SDKs. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";

import { RealEngine } from "../../support/lab/realEngine.ts";
import { createSdkProject, sdks } from "../../support/lab/sdkProjects.ts";
import { beforeRelease } from "../../support/repetitions.ts";

/** Each WISH rolls m1 and m2, and replaces the machine of the previous one. */
const program = `
import { writeFileSync } from "node:fs";
import { local } from "@pulumi/command";
import { ComponentResource, output, runtime, secret } from "@pulumi/pulumi";
import { z } from "zod";
import { RunStateStore } from "./components/engine/lastRun";
import { constructLateChild } from "./components/engine/lateResource";
import { waitForSuccess } from "./components/engine/order";
import { concludeRun } from "./components/engine/runOutcome";

const { WISH } = process.env;
runtime.registerStackTransformation(({ type, props, opts }) =>
  type.startsWith("etcd-cluster:") ? { props: { ...props, tags: { WISH } }, opts } : undefined);
const seen = [];
const parent = new ComponentResource("test:index:Parent", "parent", {}, {
  transformations: [(args) => { seen.push(args); }],
});
const run = (name, args, earlier = []) => new local.Command(name,
  { ...args, addPreviousOutputInEnv: false }, { parent, dependsOn: waitForSuccess(earlier) });
const machine = run("machine-" + WISH, { create: "echo " + WISH });
const m1 = run("m1", { create: "echo m1 >> log; test " + WISH + " != broken" });
const m2 = constructLateChild(parent, machine.stdout, () =>
  run("m2", { create: "echo m2 >> log", triggers: [WISH] }, [m1]));
const leftOut = concludeRun("applied", { WISH }, m2.then(() => [...seen]), parent);

const schema = z.object({ wish: z.string() });
const records = Object.entries({
  Begun: secret({ wish: WISH }),
  Places: output({ wish: machine.stdout }),
  Transition: output(leftOut).apply((names) => names.length === 0 ? { wish: WISH } : undefined),
}).map(([type, value]) => {
  const store = new RunStateStore(type, type, schema, parent);
  store.saveForNextRun(value);
  return store.readPrevious();
});
Promise.all(records).then((all) => writeFileSync("read", all.map((each) => each?.wish).join()));
`;

// The program calls no AWS API.
const engine = await RealEngine.create("");
after(() => {
  engine.remove();
});

for (const sdk of sdks) {
  const name = `with the ${sdk} SDK, only a whole run is done, and a failure stops the roll`;
  void test(name, sdk === "newest" ? {} : beforeRelease, async () => {
    const project = await createSdkProject(engine, sdk, program);
    const read = (file: string) => readFileSync(join(project, file), "utf8").trim();
    const up = async (WISH: string, ...flags: string[]) => {
      writeFileSync(join(project, "log"), "");
      const args = ["up", "--yes", "--skip-preview", ...flags];
      const { failed, said } = await engine.pulumi(project, args, { WISH });
      assert.equal(failed, WISH === "broken", said);
      const deletions = /machine-\w+ deleted/.exec(said) ?? [];
      return { previous: read("read"), ran: [...read("log").split("\n"), ...deletions].join() };
    };
    assert.deepEqual(await up("a"), { previous: ",,", ran: "m1,m2" });
    assert.deepEqual(await up("b", "--target", "**::Begun"), { previous: "a,a,a", ran: "" });
    assert.deepEqual(await up("c"), { previous: "b,a,a", ran: "m1,m2,machine-a deleted" });
    assert.equal((await up("broken", "--continue-on-error")).ran, "m1");
    assert.equal((await up("d")).previous.split(",").at(-1), "c");
  });
}
