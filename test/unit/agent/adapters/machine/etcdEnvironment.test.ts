/** Tests the settings that the agent adds for etcd's start. */

import { renderEtcdEnvironment } from "../../../../../scripts/agent/adapters/machine/etcdEnvironment.ts";
import { expectGolden } from "../../../../support/golden.ts";
import { config } from "../../config.ts";
import { record } from "../../facts.ts";

describe("etcd's settings on the machine", () => {
  it("as one of the first", () => {
    expectGolden(
      import.meta.dirname,
      "etcd-new.env",
      renderEtcdEnvironment(config(), record({ token: "test-new" }), "new", 2048),
    );
  });

  it("bootstraps with the record's initial members, and never with the roster", () => {
    const text = renderEtcdEnvironment(config(), record({ initial: ["m1", "m2"] }), "new");
    expect(text).toContain(
      "ETCD_INITIAL_CLUSTER=m1=https://10.42.0.10:2380,m2=https://10.42.1.10:2380\n",
    );
  });

  it("says existing, with all members, when there is data", () => {
    const text = renderEtcdEnvironment(config(), record({ initial: ["m1", "m2"] }), "existing");
    expect(text).toContain("ETCD_INITIAL_CLUSTER_STATE=existing\n");
    expect(text).toContain("m3=https://10.42.2.10:2380");
  });

  it.each([
    [
      "the largest request",
      { environment: { ETCD_MAX_REQUEST_BYTES: "10485760" } },
      "55 36 1248MiB",
    ],
    [
      "the machine, and not 3.5's fixed count",
      { environment: { ETCD_SNAPSHOT_COUNT: "10000" } },
      "369 610 1248MiB",
    ],
    ["one override", { memory: { limitMiB: 900 } }, "369 610 900MiB"],
    [
      "etcd's own values",
      { memory: { snapshotCount: 10_000, snapshotCatchupEntries: 5000, limitMiB: 0 } },
      "5000 10000 off",
    ],
  ])("the memory settings follow %s", (_, etcd, values) => {
    const desired = config({ etcd: { environment: {}, ...etcd } });
    const text = renderEtcdEnvironment(desired, record(), "existing", 2048);
    expect(text.match(/(?<=^(ETCD_SNAPSHOT_\w+|GOMEMLIMIT)=).*/gm)?.join(" ")).toBe(values);
  });

  it("keeps the agent's retention from etcd, which would warn of an unknown variable", () => {
    const environment = {
      ETCD_AGENT_RETENTION_MINUTES: "60",
      ETCD_AGENT_RETENTION_REVISIONS: "500",
      ETCD_AUTO_COMPACTION_RETENTION: "0",
    };
    const text = renderEtcdEnvironment(
      config({ etcd: { environment } }),
      record(),
      "existing",
      2048,
    );
    expect(text.match(/^.*RETENTION.*/gm)).toEqual(["ETCD_AUTO_COMPACTION_RETENTION=0"]);
  });

  it("refuses a record whose roster lacks one of the initial members", () => {
    expect(() => renderEtcdEnvironment(config(), record({ initial: ["m1", "m9"] }), "new")).toThrow(
      /m9/,
    );
  });
});
