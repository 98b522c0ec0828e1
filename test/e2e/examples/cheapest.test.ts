/** Tests a cluster without a load balancer and metrics: it heals a lost machine, and restores. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { EC2, waitUntilInstanceTerminated } from "@aws-sdk/client-ec2";
import { labRunFolder } from "../../../lab/paths.ts";
import { readCalls } from "../security/recording.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";

example(
  "cheapest",
  async (stack) => {
    const cli = async (args: string): Promise<string> =>
      (await stack.shell(`npx --no -- etcd-cluster ${args}`, 900)).stdout;
    const readMachineOfM2 = async (): Promise<string> => {
      const status = JSON.parse(await cli("status --json")) as {
        members: { instanceId: string }[];
      };
      return status.members[1]?.instanceId ?? "";
    };
    assert.equal((await stack.outputs())["loadBalancerEndpoint"], "");
    await stack.etcdctl("put", "greeting", "hello");
    const { key } = JSON.parse(await cli("backup create --json")) as { key: string };

    const lost = await readMachineOfM2();
    const ec2 = new EC2();
    await ec2.terminateInstances({ InstanceIds: [lost] });
    await waitUntilInstanceTerminated(
      { client: ec2, maxWaitTime: 300, minDelay: 2, maxDelay: 5 },
      { InstanceIds: [lost] },
    );
    await cli("verify --timeout-seconds 600");
    assert.notEqual(await readMachineOfM2(), lost);

    await stack.etcdctl("put", "greeting", "later");
    await cli(`restore --copy ${key} --confirm cheap`);
    assert.equal(await stack.etcdctl("get", "greeting", "--print-value-only"), "hello");

    const operations = readCalls(join(labRunFolder, "calls.jsonl"))
      .filter(({ caller }) => caller.includes("/cheap-m"))
      .map(({ operation }) => operation);
    assert.deepEqual(
      ["PutObject", "PutMetricData"].map((each) => operations.includes(each)),
      [true, false],
    );
  },
  { project: join(programFolder, "cheapest") },
);
