/** Tests how a change of the desired state is told. */

import type { MemberConfig } from "../../../../../components/contract/stored/memberConfig.ts";
import {
  buildEtcdEnvironment,
  etcdFlagDefaults,
  type EtcdSettings,
} from "../../../../../components/plan/machine/etcdEnvironment.ts";
import { describeSettingChanges } from "../../../../../scripts/agent/decisions/rollout/settingChanges.ts";

function buildConfig(given: Partial<EtcdSettings> = {}, rest: object = {}): MemberConfig {
  const own = { member: "m1", address: "10.0.0.1", backendQuotaGiB: 2, grpcGateway: false };
  const settings = { ...own, version: "3.6.17", ...given };
  const { version } = settings;
  return {
    etcd: { environment: buildEtcdEnvironment(settings) },
    artifacts: { etcd: { version, sha256: version } },
    ...rest,
  } as MemberConfig;
}

it("names settings with their values, in the manual's units", () => {
  const changed = buildConfig({ backendQuotaGiB: 0.25, maxTxnOps: 512 }, { metrics: false });
  expect(describeSettingChanges(buildConfig(), changed)).toEqual([
    "changes maxTxnOps from the default to 512; backendQuotaGiB from 2 to 0.25; monitoring.agentMetrics from true to false",
  ]);
  expect(describeSettingChanges(changed, changed)).toEqual([]);
});

it.each(Object.keys(etcdFlagDefaults))("knows the variable of %s, in etcd 3.5 too", (name) => {
  for (const version of ["3.5.36", "3.7.4"]) {
    const [old, changed] = [buildConfig({ version }), buildConfig({ version, [name]: 7 })];
    expect(describeSettingChanges(old, changed).join()).toMatch(
      RegExp(`^changes ${name} from the default to 7s?$`),
    );
  }
});

it("leaves out the flags that follow from another version", () => {
  const [old, changed] = ["3.5.36", "3.6.17"].map((version) =>
    buildConfig({ version, watchProgressSeconds: 5 }),
  ) as [MemberConfig, MemberConfig];
  expect(describeSettingChanges(old, changed)).toEqual([
    "changes etcdVersion from 3.5.36 to 3.6.17",
  ]);
});

it("shows no value that may be secret, nor that of a field without a name", () => {
  const rest = {
    access: { users: [{ name: "secret", permissions: [{ prefix: "/secret/" }] }] },
    certificates: { server: "secret", peer: "secret" },
    future: { field: "secret" },
    objectTags: { secret: "secret" },
    tags: { secret: "secret" },
  };
  expect(describeSettingChanges(buildConfig(), buildConfig({}, rest))).toEqual([
    "changes accessControl.users; its certificates; future.field; objectTags; tags",
  ]);
});

it("takes more events rather than cut a name off", () => {
  const fields = ["a", "b", "c"].map((letter) => letter.repeat(140));
  const rest = Object.fromEntries(fields.map((field) => [field, 1]));
  expect(describeSettingChanges(buildConfig(), buildConfig({}, rest))).toEqual([
    `changes ${fields[0]}; ${fields[1]}`,
    `changes ${fields[2]}`,
  ]);
});
