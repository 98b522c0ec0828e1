/** Tests what `accept` asks and measures, against stand-ins for AWS on loopback. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { createSecureContext, createServer as createTlsServer } from "node:tls";
import { IAM } from "@aws-sdk/client-iam";
import { execa } from "execa";
import { measureDrainSeconds } from "../../../../scripts/accept/steps/balancer.ts";
import type { AcceptanceStepContext } from "../../../../scripts/accept/steps/context.ts";
import { listDeniedActions } from "../../../../scripts/accept/steps/accountFacts.ts";
import { measureVolumeDeletionSeconds } from "../../../../scripts/accept/steps/machines.ts";
import type { AcceptanceStack } from "../../../../scripts/accept/steps/stack.ts";
import { createTestCa } from "../../../support/agent/testCertificates.ts";
import { needs } from "../../../support/programs.ts";

test("the policy simulator is told the region, and a verdict that lacks other context is no denial", async (t) => {
  const result = (action: string, decision: string, missing = ""): string =>
    `<member><EvalActionName>${action}</EvalActionName><EvalDecision>${decision}</EvalDecision><MissingContextValues>${missing}</MissingContextValues></member>`;
  const simulator = createServer((request, answer) => {
    void text(request).then((body) => {
      const asked = new URLSearchParams(body);
      const entry = ["ContextKeyName", "ContextKeyType", "ContextKeyValues.member.1"].map((field) =>
        asked.get(`ContextEntries.member.1.${field}`),
      );
      const isInRegion = entry.join() === "aws:RequestedRegion,string,eu-west-1";
      const results = [
        result("ec2:CreateVpc", isInRegion ? "allowed" : "implicitDeny"),
        result("kms:CreateKey", "implicitDeny", "<member>aws:SourceIp</member>"),
        result("iam:CreateRole", "explicitDeny"),
      ];
      answer.end(
        `<SimulatePrincipalPolicyResponse><SimulatePrincipalPolicyResult><EvaluationResults>${results.join("")}</EvaluationResults></SimulatePrincipalPolicyResult></SimulatePrincipalPolicyResponse>`,
      );
    });
  });
  await once(simulator.listen(0, "127.0.0.1"), "listening");
  t.after(() => simulator.close());
  const iam = new IAM({
    region: "eu-west-1",
    endpoint: `http://127.0.0.1:${(simulator.address() as AddressInfo).port}`,
    credentials: { accessKeyId: "x", secretAccessKey: "x" },
  });
  const denied = await listDeniedActions(iam, "arn:aws:iam::000000000001:user/admin", "eu-west-1");
  assert.deepEqual(denied, ["iam:CreateRole"]);
});

test("a volume that is still being deleted is not gone", async () => {
  for (const end of [[], [{ State: "deleted" }]]) {
    const answers = [[{ State: "deleting" }], [{ State: "deleting" }], end];
    const ec2 = { describeVolumes: () => Promise.resolve({ Volumes: answers.shift() }) };
    const context = {
      ec2,
      signal: new AbortController().signal,
    } as unknown as AcceptanceStepContext;
    await measureVolumeDeletionSeconds(context, "vol-00000001");
    assert.deepEqual(answers, []);
  }
});

test(
  "the balancer's delay ends with the last connection that a leaving member gets",
  needs("python3"),
  async (t) => {
    const authority = await createTestCa("test");
    const certificateOf = async (address: string) => {
      const { certificate, key } = await authority.sign(address, ["localhost", address]);
      return createSecureContext({ cert: certificate, key });
    };
    const [staying, leaving] = [await certificateOf("10.0.0.1"), await certificateOf("10.0.0.2")];
    /**
     * Connections that the member still gets; when it left; and when the connections since then
     * came.
     */
    let due = Infinity;
    let left = 0;
    const times: { readonly at: number; readonly isToMember: boolean }[] = [];
    let count = 0;
    const balancer = createTlsServer({
      SNICallback: (_, use) => {
        const isToMember = (count += 1) % 2 === 0 && (due -= 1) >= 0;
        if (due !== Infinity) times.push({ at: Date.now() / 1000, isToMember });
        use(null, isToMember ? leaving : staying);
      },
    }).on("secureConnection", (socket) => socket.on("error", () => undefined).resume());
    await once(balancer.listen(0, "127.0.0.1"), "listening");
    t.after(() => balancer.close());
    const members = ["leader", "follower"].map((role, at) => ({
      name: `m${at + 1}`,
      address: `10.0.0.${at + 1}`,
      role,
      health: "healthy",
      instanceId: null,
      memberId: null,
      volumeId: "",
      version: null,
    }));
    const onMembers: string[] = [];
    const stack = {
      operator: () => Promise.resolve(JSON.stringify({ members })),
      outputs: () =>
        Promise.resolve({
          loadBalancerEndpoint: `https://localhost:${(balancer.address() as AddressInfo).port}`,
          caCertificate: authority.certificate,
        }),
      on: async (host: string, program: string, ...args: string[]): Promise<string> => {
        if (host === "bastion") return (await execa(program, args)).stdout;
        const verb = /restart|stop/.exec(args.join(" "))?.[0] ?? "";
        onMembers.push(`${host} ${verb} ${args.at(-1) ?? ""}`);
        due = verb === "stop" ? Infinity : 3;
        if (verb === "restart") left = Date.now() / 1000;
        return String(left);
      },
    } as unknown as AcceptanceStack;
    const ended = (await measureDrainSeconds({ stack }, 3)) + left;
    assert.equal(times.filter(({ isToMember }) => isToMember).length, 3);
    const last = times.findLastIndex(({ isToMember }) => isToMember);
    const [from = 0, to = 0] = [times[last - 1]?.at, times[last + 1]?.at];
    assert.ok(from < ended && ended < to, `${from} < ${ended} < ${to}`);
    assert.deepEqual(onMembers, [
      "m2 restart etcd-leaving.service",
      "m2 stop etcd-leaving.service",
    ]);
  },
);
