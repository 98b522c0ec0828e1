/** Tests which leader a member reports for a term. */

import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import {
  confirmLeaderAndTerm,
  LogArchiver,
} from "../../../../scripts/agent/archive/logArchiver.ts";

let mockPauses = 0;

jest.mock("node:timers/promises", () => ({ setTimeout: () => Promise.resolve(mockPauses++) }));
jest.mock("../../../../scripts/agent/adapters/etcd/client.ts", () => ({
  withEtcdClient: (_address: string, _ms: number, use: (etcd: unknown) => unknown) =>
    use({ ...follower(), linearizableRead: () => Promise.resolve(1n) }),
}));
jest.mock("../../../../scripts/agent/backup/take.ts", () => ({
  assertUploadAllowed: () => Promise.resolve({ clusterUid: "a", generation: 1 }),
}));

/** A member that applies the first entry of m2's term 7 only during the read; m1 led in term 5. */
function follower() {
  let raftTerm = 5n;
  return {
    status: () => Promise.resolve({ leader: "m2", raftTerm }),
    linearizableRead: () => {
      raftTerm = 7n;
      return Promise.resolve(1n);
    },
  };
}

it("a new leader is not named for the term of the one before it, of which the last applied entry is", async () => {
  const etcd = follower();
  expect(await confirmLeaderAndTerm(etcd, await etcd.status())).toBe(false);
  expect(await confirmLeaderAndTerm(etcd, await etcd.status())).toBe(true);
});

it("nor one that was replaced since", async () => {
  const etcd = { ...follower(), linearizableRead: () => Promise.resolve(1n) };
  expect(await confirmLeaderAndTerm(etcd, { leader: "m1", raftTerm: 5n })).toBe(false);
});

it("a volume without the cluster record is a failure only after half a minute", async () => {
  const archiver = new LogArchiver({} as Machine);
  archiver.config = { address: "127.0.0.1", backup: { journalSeconds: 1 } } as MemberConfig;
  await expect(archiver.tick()).rejects.toThrow("the cluster record was not read yet");
  expect(mockPauses).toBe(30);
});
