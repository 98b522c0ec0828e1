/** Tests parsing the versions that etcd reports. */

import { parseClusterVersion } from "../../../../../scripts/agent/adapters/etcd/etcdctl.ts";

jest.mock("../../../../../scripts/agent/adapters/etcd/client.ts", () => ({}));

describe("versions as etcd reports them", () => {
  const page = (version: string) =>
    JSON.stringify({ etcdserver: "3.7.3", etcdcluster: version, storage: "3.6.0" });
  const status = (fields: object) => JSON.stringify([{ Endpoint: "x", Status: fields }]);

  test("3.5 reports neither its database's version nor downgrades", () => {
    expect(parseClusterVersion(page("3.5.0"), status({ version: "3.5.35" }))).toEqual({
      version: "3.5.0",
      storage: undefined,
      downgrade: undefined,
    });
  });

  test("3.6 and 3.7, normally and during a downgrade", () => {
    const calm = { storageVersion: "3.7.0", downgradeInfo: {} };
    const down = {
      storageVersion: "3.6.0",
      downgradeInfo: { enabled: true, targetVersion: "3.6.0" },
    };
    expect(parseClusterVersion(page("3.7.0"), status(calm))).toEqual({
      version: "3.7.0",
      storage: "3.7.0",
      downgrade: undefined,
    });
    expect(parseClusterVersion(page("3.6.0"), status(down))).toEqual({
      version: "3.6.0",
      storage: "3.6.0",
      downgrade: "3.6",
    });
  });

  test("no version yet", () => {
    expect(() => parseClusterVersion(page("not_decided"), status({}))).toThrow(
      /does not report the cluster's version/,
    );
  });
});
