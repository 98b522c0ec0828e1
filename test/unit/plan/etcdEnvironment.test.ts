/** Tests etcd's generated settings. */

import {
  getEtcdMinorVersion,
  checkEtcdVersionSupported,
} from "../../../components/contract/limits/etcdVersions.ts";
import { buildEtcdEnvironment } from "../../../components/plan/machine/etcdEnvironment.ts";
import {
  resolveClusterOptions,
  type ClusterOptions,
} from "../../../components/plan/settings/options.ts";
import { expectGolden } from "../../support/golden.ts";

describe("etcd's settings", () => {
  const settings = {
    member: "m1",
    address: "10.42.0.11",
    backendQuotaGiB: 2,
    grpcGateway: false,
  };

  test.each(["3.5.33", "3.6.14", "3.7.1"])("%s", (version) => {
    const lines = Object.entries(buildEtcdEnvironment({ ...settings, version }))
      .map(([name, value]) => `${name}=${value}\n`)
      .sort();
    expectGolden(import.meta.dirname, `etcd-${getEtcdMinorVersion(version)}.env`, lines.join(""));
  });

  test("3.7 would not start with an experimental flag, 3.5 does not know feature gates", () => {
    const names = (version: string) =>
      Object.keys(buildEtcdEnvironment({ ...settings, version })).join(" ");
    expect(names("3.7.1")).not.toContain("EXPERIMENTAL");
    expect(names("3.6.14")).not.toContain("EXPERIMENTAL");
    expect(names("3.5.33")).not.toContain("FEATURE_GATES");
  });

  test("the gateway is on only where it is asked for", () => {
    const on = buildEtcdEnvironment({ ...settings, version: "3.6.14", grpcGateway: true });
    expect(on["ETCD_ENABLE_GRPC_GATEWAY"]).toBe("true");
  });

  test("limits of requests are named where they are not etcd's own", () => {
    const names = ["ETCD_MAX_REQUEST_BYTES", "ETCD_MAX_TXN_OPS"] as const;
    const output = (limits: Pick<ClusterOptions, "maxRequestMiB" | "maxTxnOps">) => {
      const resolved = resolveClusterOptions("etcd", {
        region: "eu-central-1",
        adminCidrs: [],
        ...limits,
      });
      const environment = buildEtcdEnvironment({ ...resolved, ...settings, version: "3.6.17" });
      return names.map((name) => environment[name]);
    };
    expect(output({})).toEqual([undefined, undefined]);
    expect(output({ maxRequestMiB: 2.5 })).toEqual(["2621440", undefined]);
    expect(output({ maxTxnOps: 200 })).toEqual([undefined, "200"]);
  });

  test.each<[ClusterOptions, string, Record<string, string | undefined>]>([
    [{ electionTimeoutMs: 1000, compaction: { retentionMinutes: 60 } }, "3.6.17", {}],
    [
      { electionTimeoutMs: 500, heartbeatIntervalMs: 50 },
      "3.6.17",
      { ETCD_ELECTION_TIMEOUT: "500", ETCD_HEARTBEAT_INTERVAL: "50" },
    ],
    [
      { watchProgressSeconds: 5 },
      "3.5.36",
      { ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL: "5s" },
    ],
    [{ watchProgressSeconds: 5 }, "3.7.3", { ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL: "5s" }],
    [{ compaction: { retentionMinutes: 5 } }, "3.6.17", { ETCD_AGENT_RETENTION_MINUTES: "5" }],
    [{ compaction: { mode: "off" } }, "3.6.17", { ETCD_AGENT_RETENTION_MINUTES: undefined }],
    [
      { compaction: { retentionRevisions: 500 } },
      "3.6.17",
      { ETCD_AGENT_RETENTION_MINUTES: undefined, ETCD_AGENT_RETENTION_REVISIONS: "500" },
    ],
    [{ logLevel: "warn" }, "3.6.17", { ETCD_LOG_LEVEL: "warn" }],
  ])("%j changes exactly its variables in %s", (tuning, version, variables) => {
    expect(
      buildEtcdEnvironment({ ...resolveClusterOptions("etcd", tuning), ...settings, version }),
    ).toEqual({
      ...buildEtcdEnvironment({ ...settings, version }),
      ...variables,
    });
  });

  test("refused versions have no settings", () => {
    for (const version of ["3.4.45", "3.8.0", "constructor", "3.6"]) {
      expect(checkEtcdVersionSupported(version)).toBeDefined();
    }
    expect(() => getEtcdMinorVersion("3.8.0")).toThrow(/not validated/);
  });
});
