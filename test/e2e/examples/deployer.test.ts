/** Tests a cluster's whole life under roles that have only what `etcd-cluster policy` prints. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { destroyMachinesAndVolumes, requireEtcdPid } from "../../../lab/cli/fault/actions.ts";
import {
  locateMembers,
  type DeclaredMember,
  type LabMember,
} from "../../../lab/cli/fault/members.ts";
import { labAccountId, labApiEndpoint, labRunFolder } from "../../../lab/paths.ts";
import { assertCannotDeleteCluster, createRoleSession } from "../../support/lab/deployRoles.ts";
import { createAwsClients, region } from "../../support/lab/frontSupport.ts";
import { waitFor } from "../../support/poll.ts";
import { readCalls, roleOf, wasRefused, type RecordedCall } from "../security/recording.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";
import { ExampleStack } from "./harness/stack.ts";

const aws = createAwsClients(labApiEndpoint);
const roleNames: string[] = [];

async function signIn(stack: ExampleStack, role: string, cluster = "shop-eu") {
  const { stdout } = await stack.shell(
    `npx --no -- etcd-cluster policy ${role} --cluster ${cluster} --region ${region} --account ${labAccountId}`,
  );
  roleNames.push(`${role}-${cluster}`);
  return createRoleSession(aws, `${role}-${cluster}`, stdout);
}

const listCalls = (role: string): RecordedCall[] =>
  readCalls(join(labRunFolder, "calls.jsonl")).filter((call) => roleOf(call) === `${role}-shop-eu`);

const listDenials = (role: string): string[] => [
  ...new Set(
    listCalls(role)
      .filter(wasRefused)
      .map(({ error = "" }) => error),
  ),
];

const findMembers = async (stack: ExampleStack): Promise<LabMember[]> =>
  locateMembers((await stack.outputs())["members"] as DeclaredMember[]);

async function previewAndRoll(stack: ExampleStack): Promise<void> {
  const readPids = async () => (await findMembers(stack)).map(requireEtcdPid);
  const pids = await readPids();
  const previewer = new ExampleStack(stack.folder, {
    ...stack.environment,
    ...(await signIn(stack, "preview")),
  });
  await stack.set("maxTxnOps", "256");
  assert.match((await previewer.pulumi(["preview", "--refresh"], 300)).stdout, /to update/);
  assert.deepEqual(listDenials("preview"), []);

  // The lab's state is a file, which no policy can make read-only.
  await stack.pulumi(["stack", "export", "--file", "state.json"]);
  await assert.rejects(previewer.up(), /not authorized/);
  await stack.pulumi(["stack", "import", "--file", "state.json"]);
  const writes = listCalls("preview").filter(
    ({ operation }) => !/^(Describe|Get|Head|List)/.test(operation),
  );
  assert.deepEqual(new Set(writes.map(wasRefused)), new Set([true]));
  assert.deepEqual(await readPids(), pids);

  await stack.up(1200);
  assert.deepEqual(
    (await readPids()).map((pid) => pids.includes(pid)),
    [false, false, false],
  );
}

async function adoptHealedVolume(stack: ExampleStack, admin: ExampleStack): Promise<void> {
  const [lost] = await destroyMachinesAndVolumes((await findMembers(stack)).slice(2), region);
  await waitFor("m3 to heal", 900, () =>
    admin.shell("npx --no -- etcd-cluster verify --timeout-seconds 300", 400),
  );
  const healed = (await findMembers(stack))[2]?.machine?.volumeId;
  assert.ok(healed !== undefined && healed !== lost?.volumeId);
  await stack.up(1200);
  assert.match((await stack.pulumi(["stack", "export"])).stdout, new RegExp(`"id": ?"${healed}"`));
}

/** For the operators' commands, which are not the deploy role's job. */
let admin: ExampleStack;

example(
  "deployer",
  async (stack, context) => {
    await admin.etcdctl("put", "greeting", "hello");
    await stack.set("size", "3");
    await stack.up(1200);
    await context.test("the preview role changes nothing, the deploy role rolls", () =>
      previewAndRoll(stack),
    );
    await context.test("up after a healed volume", () => adoptHealedVolume(stack, admin));
    await context.test("another cluster's deploy role deletes nothing", async () => {
      await assertCannotDeleteCluster(
        labApiEndpoint,
        await signIn(stack, "deploy", "shop"),
        "shop-eu",
      );
    });
    assert.equal(await admin.etcdctl("get", "greeting", "--print-value-only"), "hello");
  },
  {
    project: join(programFolder, "deployer"),
    upSeconds: 1200,
    prepare: async (stack) => {
      admin = new ExampleStack(stack.folder, { ...stack.environment });
      Object.assign(stack.environment, await signIn(stack, "deploy"));
    },
    finish: async () => {
      // The provider and the safety checks ignore some denials.
      assert.deepEqual(listDenials("deploy"), []);
      assert.ok(listCalls("deploy").some(({ operation }) => operation === "DeleteVpc"));
      for (const RoleName of roleNames) {
        await aws.iam.deleteRolePolicy({ RoleName, PolicyName: "pulumi" });
        await aws.iam.deleteRole({ RoleName });
      }
    },
  },
);
