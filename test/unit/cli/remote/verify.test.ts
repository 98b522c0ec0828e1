/** Tests the command `verify`. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { execa } from "execa";
import {
  parseVerifyResult,
  detectClusterIdMismatch,
} from "../../../../scripts/cli/remote/verification.ts";
import { explainRemoteFailure } from "../../../../scripts/cli/remote/sshSession.ts";
import { outcome } from "../outcomes.ts";

describe("verify", () => {
  const good = {
    name: "m1",
    id: "a1",
    clusterId: "c1",
    role: "leader",
    version: "3.6.17",
    revision: 7,
    dbSizeBytes: 1,
  };
  test("a complete answer means a verified member", () => {
    assert.ok("verified" in parseVerifyResult("m1", { ...outcome, stdout: JSON.stringify(good) }));
  });
  test("everything else is a failure with a reason", () => {
    const failures: [Partial<typeof outcome>, RegExp][] = [
      [
        { code: 1, stderr: "progress\nm2: etcd at 10.42.1.10 does not answer: deadline" },
        /^m2: etcd at .* does not answer/,
      ],
      [{ code: 255, stderr: "Host key verification failed." }, /SSH: Host key verification failed/],
      [{ timedOut: true, code: -1 }, /did not answer in time/],
      [{ stdout: "{}" }, /cannot be read/],
    ];
    for (const [change, expected] of failures) {
      const answer = parseVerifyResult("m1", { ...outcome, ...change });
      assert.ok("failure" in answer);
      assert.match(answer.failure, expected);
    }
  });
  test("members of two different clusters are detected, although each one reports no problem", () => {
    const of = (clusterId: string) =>
      parseVerifyResult("m1", { ...outcome, stdout: JSON.stringify({ ...good, clusterId }) });
    assert.equal(detectClusterIdMismatch([of("c1"), of("c1")]), undefined);
    assert.match(detectClusterIdMismatch([of("c1"), of("c2")]) ?? "", /different clusters: c1, c2/);
  });
  test("the reason is the last line of the output", () => {
    assert.equal(explainRemoteFailure({ ...outcome, code: 3 }), "ended with 3");
    assert.equal(explainRemoteFailure({ ...outcome, code: 3, stderr: "one\ntwo\n" }), "two");
  });
  test("a crash of Node is named by its error, not by the version that ends its output", async () => {
    const program = 'throw new RangeError("out of range")';
    const { stderr } = await execa(process.execPath, ["-e", program], { reject: false });
    assert.equal(explainRemoteFailure({ ...outcome, code: 1, stderr }), "RangeError: out of range");
  });
  test("a wrong host key of the bastion is named as the reason, not the closed connection", () => {
    const stderr =
      "@@@@\nHost key verification failed.\nkex_exchange_identification: Connection closed by remote host\n";
    assert.equal(
      explainRemoteFailure({ ...outcome, code: 255, stderr }),
      "Host key verification failed.",
    );
  });
});
