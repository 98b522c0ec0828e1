/** Tests the warnings about access control. */

import {
  listAccessWarnings,
  listMismatchedNameWarnings,
} from "../../../components/plan/settings/accessWarnings.ts";
import {
  resolveClusterOptions,
  type ClusterOptions,
} from "../../../components/plan/settings/options.ts";

const listWarnings = (given: ClusterOptions): string[] =>
  listAccessWarnings(resolveClusterOptions("etcd", given));

test("a prefix with an asterisk gets a warning", () => {
  const till = ["/tills/*", "/shop/", ""].map((prefix) => ({ prefix, access: "read" as const }));
  expect(listWarnings({ accessControl: { enabled: true, users: { till } } })).toEqual([
    'accessControl.users["till"] has the prefix "/tills/*": a prefix is literal, so * matches only an asterisk. The prefix "/tills/" covers every key that begins with it',
  ]);
});

test("compaction that is left to clients gets a warning only with access control", () => {
  const compaction = { mode: "off" } as const;
  expect(listWarnings({ compaction })).toEqual([]);
  expect(listWarnings({ compaction, accessControl: { enabled: true } })).toEqual([
    expect.stringMatching(/^compaction.mode is off, .* only etcd's role root may compact/),
  ]);
});

test("a bastion's host key gets a warning only if it is RSA", () => {
  const warnOf = (hostKey: string) => listWarnings({ bastion: { host: "b.example", hostKey } });
  expect(warnOf("ssh-ed25519 AAAA")).toEqual([]);
  expect(warnOf("ssh-rsa AAAA")).toEqual([
    expect.stringMatching(/^bastion.hostKey is an RSA key.*ssh_host_ed25519_key.pub$/),
  ]);
});

const permissions = [{ prefix: "/service/", access: "readwrite" as const }];

test("users get a warning until access control is enabled", () => {
  const users = { patroni: permissions };
  for (const accessControl of [{ users }, { users, enabled: false }]) {
    expect(listWarnings({ accessControl })).toEqual([
      "accessControl.users has no effect while accessControl.enabled is not true, so every client certificate has full access: enable it once every client has its permissions",
    ]);
  }
  expect(listWarnings({ accessControl: { users, enabled: true } })).toEqual([]);
  expect(listWarnings({ accessControl: { users: {} } })).toEqual([]);
});

test("names get a warning only if both a certificate and a user are left over", () => {
  const warnOf = (certificates: string[], users: string[], issued: string[] = []) =>
    listMismatchedNameWarnings(
      resolveClusterOptions("etcd", {
        clientCertificates: Object.fromEntries(certificates.map((name) => [name, {}])),
        accessControl: {
          enabled: true,
          users: Object.fromEntries(users.map((name) => [name, permissions])),
        },
      }),
      issued,
    );
  expect(warnOf(["app", "patroni"], ["app", "partoni"])).toEqual([
    'only clientCertificates has "patroni", and only accessControl.users has "partoni": access control denies every request of a certificate without a user of the same name. Check the spelling, or add the user',
  ]);
  expect(warnOf(["patroni"], ["billing", "partoni"], ["billing"])).toEqual(
    warnOf(["patroni"], ["partoni"]),
  );
  expect(warnOf(["app"], ["app", "patroni"])).toEqual([]);
  expect(warnOf(["app", "patroni"], ["app"])).toEqual([]);
});
