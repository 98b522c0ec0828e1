/** Tests the warnings about access control. */

import type { KeyAccess } from "../../../components/contract/access/accessControl.ts";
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
  const till = ["/tills/*", "/shop/"].map((prefix) => ({ prefix, access: "read" as const }));
  expect(listWarnings({ accessControl: { enabled: true, users: { till } } })).toEqual([
    'accessControl.users["till"] has the prefix "/tills/*": a prefix is literal, so * matches only an asterisk. The prefix "/tills/" covers every key that begins with it',
  ]);
});

function listPrefixWarnings(accessByPrefix: Record<string, KeyAccess>): string[] {
  const app = Object.entries(accessByPrefix).map(([prefix, access]) => ({ prefix, access }));
  const other = [{ prefix: "", access: "readwrite" as const }];
  return listWarnings({ accessControl: { enabled: true, users: { app, other } } });
}

test.each<[Record<string, KeyAccess>, string]>([
  [{ "/a/": "readwrite", "/a/b/": "read" }, 'read and write those keys, through "/a/"'],
  [{ "/a/": "readwrite", "/a/b/": "write" }, 'read and write those keys, through "/a/"'],
  [{ "/a": "read", "/a/b/": "read" }, 'read those keys, through "/a"'],
  [{ "": "write", "/a/b/": "write" }, 'write those keys, through "" (all keys)'],
  [
    { "/": "read", "/a/": "write", "/a/b/": "readwrite" },
    'read and write those keys, through "/" and "/a/"',
  ],
])("a permission that adds nothing gets a warning: %j", (given, meaning) => {
  expect(listPrefixWarnings(given)).toEqual([
    `accessControl.users["app"] has the prefix "/a/b/": it has no effect, because permissions only add up, and this user may already ${meaning}. Remove it, or, to restrict those keys, list only prefixes that do not cover them`,
  ]);
});

test.each<Record<string, KeyAccess>>([
  { "/config/": "read", "/config/app/": "readwrite" },
  { "/config/": "read", "/config/app/": "write" },
  { "/inbox/": "write", "/inbox/app/": "read" },
  { "/a/": "readwrite", "/ab/": "read", "/b/a/": "read" },
  { "/my app/": "read", "/büro/設定/": "read", '/"a"/': "read" },
])("permissions that mean what they seem get no warning: %j", (given) => {
  expect(listPrefixWarnings(given)).toEqual([]);
});

test.each([
  ["/app/\n", String.raw`"/app/\n"`, "U+000A"],
  ["/app/\r\n", String.raw`"/app/\r\n"`, "U+000D, U+000A"],
  [" /app/ ", '" /app/ "', "U+0020"],
  ["/app/ ", '"/app/ "', "U+0020"],
  [" ", '" "', "U+0020"],
  ["\0", String.raw`"\u0000"`, "U+0000"],
  ["\ufeff/app/", String.raw`"\ufeff/app/"`, "U+FEFF"],
  ["/a\u200bpp/", String.raw`"/a\u200bpp/"`, "U+200B"],
  ["/my\u00a0app/", String.raw`"/my\u00a0app/"`, "U+00A0"],
  ["/app/\u{e0001}", String.raw`"/app/\udb40\udc01"`, "U+E0001"],
])("a prefix with a character that is easy to miss gets a warning: %j", (prefix, shown, codes) => {
  expect(listPrefixWarnings({ [prefix]: "read" })).toEqual([
    `accessControl.users["app"] has the prefix ${shown}: a prefix is literal, so it covers only keys that have the same white space or invisible characters (${codes}). Remove them, unless the keys have them`,
  ]);
});

test.each(["'/app/'", '"/app/"', '""'])("a prefix in quotes gets a warning: %s", (prefix) => {
  expect(listPrefixWarnings({ [prefix]: "read" })).toEqual([
    `accessControl.users["app"] has the prefix ${JSON.stringify(prefix)}: a prefix is literal, so it covers only keys that begin with a quotation mark. Remove the marks, unless the keys have them`,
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
