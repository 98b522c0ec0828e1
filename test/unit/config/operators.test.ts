/** Tests the checks of `operators`. The keys were made by ssh-keygen. */

import { settingsTable } from "../../../components/plan/settings/table.ts";
import { accepts, problemsOf, refuses, type Bad } from "./settings.ts";
import { bastionKeys } from "../../support/bastionKeys.ts";

const ed25519 = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBP+ZDmltN87cBgVVOyFgyFqvq7ZdwxDDJeYB30tf1Rf";
const ecdsa =
  "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBDze9hfa3fJVAotiraCEGuUoMfIFYCKC4xNV+FuSZyhMfb6KPM8xhkk3AgXi30JzdPNfejj/GJZsuKVdPW9Z+Es=";
const rsa1024 =
  "ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAAAgQCjnJQFmgOgnkokFw3eUHyQiuZFrDX1NOM4K4N/fR+5C+vYqO+MG2FA3VqvFU3bVm4tu4/Ur4PZCzwBXnObNUZTlq4DSoZTDNKTYpDWj93QimGnrgYzoU8qtWrRKu0r+f/BK+omBJJpq/QTYj4heWutlXyvRXDKJw1sgNreV7CRKw==";
const rsa2048 =
  "ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAABAQCqKbWMvgNyITKwWLv6z9PPx5GZsAfDriuduOWHzRl6brQFzCobaVcdnGLG7PUvb/8Hi3vB+2nM6gMNZh39pGmdiOSXu7kpGuO7dBktzSgfBQJ3KAo0w+a9Ws/JpC0ABmtQrE/EgMCdm+DZTQzLPK5Ab96tG7r5B7e8ytOowy+f99yYr/uj7I4AHqkhY8I62QDB9eaYJj1LXeC+tfTqK2jSC7Yu3nzYQbBb9pwGqyTJdRskDCMOxDmrReQyWiFur4n95DJlzkZ1VTonjeqZ/rRhBtx3Lg+3BvaMwva5ITEKYTIiIRJ4gRE3Em8JfsgVnOTZhayPSKXr88ouIBgC3Z8h";

const viewer = (sshPublicKey: string) => ({ role: "viewer", sshPublicKey });
const rfc4716 = `---- BEGIN SSH2 PUBLIC KEY ----\r\nComment: "eddsa-key"\r\n${ed25519.slice(12)}\r\n---- END SSH2 PUBLIC KEY ----\r\n`;
const ppk = "PuTTY-User-Key-File-3: ssh-ed25519\r\nEncryption: none\r\n";
const badKey = (key: string, rule: RegExp, remedy = /public key file/): Bad => [
  { operators: { alice: viewer(key) } },
  rule,
  remedy,
  "operators.alice.sshPublicKey",
  undefined,
];

accepts([{ operators: { "a.smith": viewer(ed25519), root: viewer(ecdsa), b: viewer(rsa2048) } }]);

refuses([
  badKey(ed25519.slice(0, -4), /not a whole ssh-ed25519 key/),
  badKey(`${ed25519}'`, /not a whole ssh-ed25519 key/),
  badKey(ecdsa.replace(/^\S+/, "ssh-rsa"), /not a whole ssh-rsa key/),
  badKey(rsa1024, /2048 to 8192 bits/),
  badKey(`${ed25519} laptop\n${ecdsa} desktop`, /several lines/),
  // YAML folds the lines of a plain value into one.
  badKey(`${ed25519} laptop ${ecdsa} desktop`, /several keys/),
  badKey(rfc4716, /as PuTTY saves it/, /`ssh-keygen -i -f FILE`/),
  badKey(rfc4716.replaceAll("\r\n", " "), /as PuTTY saves it/, /`ssh-keygen -i -f FILE`/),
  badKey("-----BEGIN PUBLIC KEY-----\nMIIB", /PEM/, /`ssh-keygen -i -m PKCS8 -f FILE`/),
  badKey("-----BEGIN RSA PUBLIC KEY----- MIIB", /PEM/, /`ssh-keygen -i -m PEM -f FILE`/),
  badKey(ppk, /a private key of PuTTY/, /`puttygen -L FILE`/),
  badKey(Buffer.from(`\uFEFF${ed25519}\r\n`, "utf16le").toString(), /several lines/),
  badKey(`from="10.0.0.1" ${ed25519}`, /begins with one of ssh-ed25519/),
  badKey("~/.ssh/id_ed25519.pub", /begins with one of ssh-ed25519/),
  [
    { operators: { alice: viewer(ed25519), bob: viewer(`${ed25519} bob@laptop`) } },
    /alice has the same key/,
    /own public key file/,
    "operators.bob.sshPublicKey",
    undefined,
  ],
  [{ operators: { Alice: viewer(ed25519) } }, /lower-case/, /alice/, "operators.Alice", undefined],
  [{ operators: { alice: { sshPublicKey: ed25519, role: "root" } } }, /viewer, admin/, /./],
]);

const badLogin = (part: string, key: string, rule: RegExp, remedy: RegExp): Bad => [
  { bastion: { host: "b.example", ...bastionKeys, [part]: key } },
  rule,
  remedy,
  `bastion.${part}`,
  undefined,
];

refuses([
  badLogin("hostKey", rfc4716, /as PuTTY saves it/, /`ssh-keygen -i -f FILE`/),
  badLogin("hostKey", `b.example ${ed25519}`, /without the host's name/, /copy type and key/),
  badLogin("privateKey", ppk, /in OpenSSH's form/, /-O private-openssh/),
]);

test("a private key is refused without being shown", () => {
  const key = "-----BEGIN OPENSSH PRIVATE KEY-----\nc2VjcmV0\n-----END OPENSSH PRIVATE KEY-----";
  const problems = problemsOf({ operators: { alice: viewer(key) } });
  expect(problems.map(({ rule }) => rule)).toEqual([expect.stringMatching(/is a private key/)]);
  expect(JSON.stringify(problems)).not.toContain("c2VjcmV0");
});

test("a pasted key file gives the same result as the bare key", () => {
  const pasted = { alice: { role: "Viewer", sshPublicKey: ` ${ed25519} alice's laptop\r\n` } };
  expect(settingsTable.operators.form.parse(pasted)).toEqual({ alice: viewer(ed25519) });
});
