/** Tests that a wait which may never end names a command. */

import { describeWait } from "../../../../../scripts/agent/decisions/member/waitRemedies.ts";

it.each([
  ["record", "etcd-cluster runbook put-the-cluster-record-back"],
  ["etcdWithoutRecord", "etcd-cluster runbook put-the-cluster-record-back"],
  ["roster", "pulumi up"],
  ["leaving", "pulumi up"],
  ["survivor", "etcd-cluster restore"],
] as const)("%s names %s", (name, command) => {
  expect(describeWait({ kind: "wait", name, needs: "x" })).toMatch(
    new RegExp(`^needs x\\. .*\`${command}`),
  );
});

it.each(["starting", "quorum"] as const)(
  "%s, which ends by itself, has only its reason",
  (name) => {
    expect(describeWait({ kind: "wait", name, needs: "x" })).toBe("needs x");
  },
);
