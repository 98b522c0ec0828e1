/** Tests storing reports and attestations. */

import { bucketKeys } from "../../../../../components/contract/names/storage.ts";
import { BadObjectError } from "../../../../../scripts/agent/adapters/aws/objectStore.ts";
import {
  putAttestation,
  putMemberReport,
  readAttestations,
  readMemberReport,
  readMemberReports,
} from "../../../../../scripts/agent/adapters/aws/reportStore.ts";
import type { MemberReport } from "../../../../../scripts/agent/cluster/memberReports.ts";
import { clusterUid, record, volumes } from "../../facts.ts";
import { FakeStore } from "../../fakeStore.ts";

const common = { schema: 1, clusterUid, epoch: 4, instanceId: "i-0000000a" } as const;
const report = (changes: Partial<MemberReport> = {}): MemberReport => ({
  ...common,
  member: "m1",
  volumeId: volumes.m1,
  holds: "data",
  ...changes,
});
const attestation = { ...common, member: "m1", volumeId: volumes.m1, setAside: [] };

describe("reports and attestations in the bucket", () => {
  let store: FakeStore;
  const put = async (key: string, value: unknown): Promise<void> => {
    const text = typeof value === "string" ? value : JSON.stringify(value);
    await store.put(key, text, { ifNoneMatch: "*" });
  };

  beforeEach(() => {
    store = new FakeStore();
    jest.spyOn(process.stderr, "write").mockReturnValue(true);
  });
  afterEach(() => {
    jest.restoreAllMocks();
  });

  it("a report is replaced, even an unreadable one; an attestation never is", async () => {
    await put(bucketKeys.report("m1"), "{");
    await putMemberReport(store, report());
    await putMemberReport(store, report({ holds: "withdrawn" }));
    expect(await readMemberReport(store, "m1", clusterUid)).toEqual(report({ holds: "withdrawn" }));
    expect(await putAttestation(store, attestation)).toBe("done");
    expect(await putAttestation(store, { ...attestation, volumeId: volumes.m2 })).toBe("refused");
    expect(await readAttestations(store, record(), 4)).toEqual([attestation]);
  });

  it("the writer is told when the report has changed in between", async () => {
    await put(bucketKeys.report("m1"), report());
    store.before = async (what) => {
      if (what === "put") {
        store.before = undefined;
        await store.put(bucketKeys.report("m1"), "{}", { ifMatch: '"1"' });
      }
    };
    await expect(putMemberReport(store, report())).rejects.toThrow(
      "changed while it was being replaced",
    );
  });

  it.each<[string, unknown]>([
    ["no JSON", "{"],
    ["another form", { ...report(), more: 1 }],
    ["another member's words", report({ member: "m2" })],
    ["another cluster's words", report({ clusterUid: "11111111-2222-4333-8444-555555555555" })],
    ["a state that there is not", { ...report(), holds: "perhaps" }],
  ])("%s under a member's key counts as nothing said", async (_, value) => {
    await put(bucketKeys.report("m1"), value);
    await put(bucketKeys.report("m2"), report({ member: "m2", volumeId: volumes.m2 }));
    expect(await readMemberReports(store, record())).toEqual([
      report({ member: "m2", volumeId: volumes.m2 }),
    ]);
  });

  it("an attestation counts only for its own epoch and member, whatever its key is", async () => {
    await put(bucketKeys.attestation(5, "m1"), attestation);
    await put(bucketKeys.attestation(5, "m2"), { ...attestation, epoch: 5 });
    expect(await readAttestations(store, record(), 5)).toEqual([]);
  });

  it("an object that is too large is ignored, and does not hide those of other members", async () => {
    await put(bucketKeys.report("m2"), report({ member: "m2", volumeId: volumes.m2 }));
    store.before = (what) => {
      store.before = undefined;
      throw new BadObjectError(`${what} of 5000000 bytes`);
    };
    expect(await readMemberReports(store, record())).toEqual([
      report({ member: "m2", volumeId: volumes.m2 }),
    ]);
  });

  it("reports of members outside the roster are ignored; one that cannot be read is an error", async () => {
    await put(bucketKeys.report("m9"), report({ member: "m9" }));
    expect(await readMemberReports(store, record())).toEqual([]);
    store.before = () => {
      throw new Error("503");
    };
    await expect(readMemberReports(store, record())).rejects.toThrow("503");
  });
});
