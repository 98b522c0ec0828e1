/** Tests which copies an operator is offered. */

import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import { RecoveryCache } from "../../../../scripts/agent/recovery/context.ts";
import { listRestoreCandidates } from "../../../../scripts/agent/recovery/copies.ts";
import { record } from "../facts.ts";

it("a source that has expired is no copy, although the record names it", async () => {
  const [expired, kept] = ["a", "b"].map((digit, at) => ({
    key: bucketKeys.source(digit.repeat(64)),
    sha256: digit.repeat(64),
    rank: { generation: at + 1, term: 2, index: 9 },
  }));
  if (expired === undefined || kept === undefined) throw new Error("no sources");
  const bucket = {
    keys: () => Promise.resolve([]),
    list: (prefix: string) =>
      Promise.resolve({ objects: [kept].filter(({ key }) => key.startsWith(prefix)) }),
  };
  const context = { machine: { bucket } as unknown as Machine, processState: new RecoveryCache() };
  const source = { kind: "snapshot", ...kept, bump: 1 } as const;
  const now = record({ generation: 3, source, earlierSources: [expired] });
  const { candidates } = await listRestoreCandidates(context, now, [], { copy: undefined });
  expect(candidates.map(({ name }) => name)).toEqual([kept.key]);
});
