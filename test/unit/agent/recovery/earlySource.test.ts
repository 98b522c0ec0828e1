/** Tests the checks that an early source has to pass after the roll call. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { attestation, clusterUid, facts, holding, record, roll, volumes } from "../facts.ts";

const root = mkdtempSync(join(tmpdir(), "etcd-early-"));
process.env["ETCD_AGENT_ROOT"] = root;
const checkSurvivorAgainstArchive = jest.fn();
jest.doMock("../../../../scripts/agent/archive/survivorCheck.ts", () => ({
  checkSurvivorAgainstArchive,
}));

afterEach(() => {
  rmSync(root, { recursive: true, force: true });
  checkSurvivorAgainstArchive.mockReset();
});

const rank = { generation: 1, term: 3, index: 100 };
const source = {
  key: `control/sources/${"a".repeat(64)}`,
  sha256: "b".repeat(64),
  rank,
  revision: 7,
};

async function confirm({ hoursAgo = 0, object = "readable", hasWrongKeys = false } = {}) {
  const { paths } = await import("../../../../scripts/agent/adapters/os/paths.ts");
  const { saveEarlySource } =
    await import("../../../../scripts/agent/adapters/volume/earlySource.ts");
  const { confirmEarlySource } = await import("../../../../scripts/agent/recovery/earlySource.ts");
  for (const file of [paths.earlySource, paths.wrongKeys])
    mkdirSync(dirname(file), { recursive: true });
  if (hasWrongKeys) writeFileSync(paths.wrongKeys, "");
  const uploadedAt = Date.now() - hoursAgo * 3_600_000;
  await saveEarlySource({
    ...source,
    clusterUid,
    volumeId: volumes.m1,
    etcdRevision: 9,
    uploadedAt,
  });
  const context = {
    machine: {
      bucket: {
        probe: () =>
          object === "denied" ? Promise.reject(new Error("403")) : Promise.resolve(object),
      },
    },
    facts: facts({ roll: { ...roll, attestations: [attestation("m1", holding("m1"))] } }),
  };
  return confirmEarlySource(context as never, record(), { kind: "own", rank }, root);
}

it("is used once etcd's revision in it agrees with the log archive", async () => {
  expect(await confirm({ hoursAgo: 11 })).toEqual(source);
  expect(checkSurvivorAgainstArchive.mock.calls).toEqual([
    [expect.anything(), [], { ...rank, revision: 9 }, root],
  ]);
});

it("is not used if the log archive has another revision", async () => {
  checkSurvivorAgainstArchive.mockResolvedValue({ index: 100, revision: 9 });
  expect(await confirm()).toBeUndefined();
});

it.each([{ hoursAgo: 12 }, { object: "missing" }, { object: "denied" }, { hasWrongKeys: true }])(
  "is not used with %j",
  async (trouble) => {
    expect(await confirm(trouble)).toBeUndefined();
  },
);
