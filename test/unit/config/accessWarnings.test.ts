/** Tests the warnings about access control. */

import { listAccessWarnings } from "../../../components/plan/settings/accessWarnings.ts";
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
