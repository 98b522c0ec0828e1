/** Tests locked keys and `--jump-host`: the real command, ssh, ssh-agent and sshd, on loopback. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { after, beforeEach, test } from "node:test";
import { connect } from "node:tls";
import { execa } from "execa";
import { openMemberRelays } from "../../../scripts/cli/remote/relay.ts";
import { explainRemoteFailure, SshSession } from "../../../scripts/cli/remote/sshSession.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { startSshd } from "../../support/lab/providerSshd.ts";
import { description } from "../../support/operatorStack.ts";
import { waitFor } from "../../support/poll.ts";
import { reservePort } from "../../support/ports.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { staging, startShell } from "../../unit/cli/twoAccounts.ts";
import { shippedCommand } from "../../support/shippedCommand.ts";

const shell = await startShell();
const { file } = shell;
await execa("ssh-keygen", ["-q", "-t", "ecdsa", "-m", "PEM", "-N", "", "-f", file("open")]);
writeFileSync(file("locked"), readFileSync(file("open")), { mode: 0o600 });
await execa("ssh-keygen", ["-p", "-m", "PEM", "-P", "", "-N", "passphrase", "-f", file("locked")]);
await execa("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", file("modern")]);
const publicKey = readFileSync(file("open.pub"), "utf8").split(" ").slice(0, 2).join(" ");
const bastion = await startSshd({ publicKey });
const member = await startSshd({ publicKey });
const tools = await startSshd();
after(() => {
  for (const each of [bastion, member, tools, shell]) each.stop();
});

const ada = { role: "admin", login: member.user, sshPublicKey: publicKey };
const cluster = {
  ...description,
  bastionHost: "127.0.0.1",
  bastionHostKey: bastion.hostKey,
  bastionLogin: { port: bastion.port, user: bastion.user },
  members: description.members.map((each) => ({ ...each, address: "127.0.0.1" })),
  memberHostKeys: { m1: member.hostKey, m2: member.hostKey },
  operators: { ada },
};
const deadBastion = { bastionLogin: { port: await reservePort(), user: bastion.user } };

// The wrapper counts its calls, moves the members off port 22, and stands in for ~/.ssh/config.
shell.program(
  "ssh",
  `echo >> ${file("ran")}
case " $* " in *" -- m"[12]" "*) set -- -p ${member.port} "$@";; esac
exec /usr/bin/ssh -F ${file("ssh_config")} "$@"`,
);
const ownConfig = `Host tools
HostName 127.0.0.1
Port ${tools.port}
Host *
IdentityFile ${file("tools")}
UserKnownHostsFile ${file("known_hosts")}
`;
writeFileSync(file("ssh_config"), ownConfig);

function publish(changes: object = {}): void {
  shell.replies.set("GET", ({ url = "" }) =>
    url.startsWith(`/dev-${staging}-eu-central-1/description.json`)
      ? [200, JSON.stringify({ ...cluster, ...changes })]
      : [404, "<Error><Code>NoSuchKey</Code></Error>"],
  );
}

beforeEach(() => {
  shell.reset([]);
  publish();
  const instances = "<Instances><member><InstanceId>i-1</InstanceId></member></Instances>";
  const group = `<member><DesiredCapacity>1</DesiredCapacity>${instances}</member>`;
  shell.results.set("DescribeAutoScalingGroups", `<AutoScalingGroups>${group}</AutoScalingGroups>`);
  writeFileSync(file("tools"), tools.privateKey, { mode: 0o600 });
  writeFileSync(file("known_hosts"), `[127.0.0.1]:${tools.port} ${tools.hostKey}\n`);
});

const countSshCalls = (): number => readFileSync(file("ran"), "utf8").length;

async function runAsAda(key: string, line: string, variables: Record<string, string> = {}) {
  const words = `--cluster dev --region eu-central-1 --operator ada --ssh-key ${file(key)} ${line}`;
  const { exitCode, stdout, stderr } = await execa(
    process.execPath,
    [shippedCommand, ...words.split(" ")],
    {
      env: { ...shell.variables, AWS_PROFILE: "staging", NODE_NO_WARNINGS: "1", ...variables },
      extendEnv: false,
      stdin: "ignore",
      reject: false,
      timeout: scaleDeadline(60_000),
    },
  );
  return { exitCode, stdout, text: `${stdout} ${stderr}`.replace(/\s+/g, " ") };
}

for (const [line, code] of [
  ["status", 3],
  ["status --watch", 1],
  ["history", 1],
  ["verify", 3],
  ["connect -- true", 1],
  ["etcdctl get a", 1],
  ["ssh m1 true", 255],
] as const) {
  const options = line === "status" ? {} : beforeRelease;
  test(`a locked key: ${line} tries one login, and names ssh-add`, options, async () => {
    const { exitCode, text } = await runAsAda("locked", line);
    assert.deepEqual([exitCode, countSshCalls()], [code, 1], text);
    assert.match(text, /your SSH key was refused: .* `ssh-add`/);
    assert.doesNotMatch(text, /bastion/);
  });
}

for (const line of ["status --watch", "etcdctl get a"]) {
  test(`a locked key and no bastion: ${line} tries each member once`, beforeRelease, async () => {
    publish({ bastionHost: "", bastionHostKey: "", bastionLogin: undefined });
    const { exitCode, text } = await runAsAda("locked", line);
    assert.deepEqual([exitCode, countSshCalls()], [1, 2], text);
    assert.match(text, /`ssh-add`/);
  });
}

const openKey = readFileSync(file("open"), "utf8");
const modernKey = readFileSync(file("modern"), "utf8");
for (const [name, key, mode, cause] of [
  ["public", openKey, 0o644, "bad permissions"],
  ["windows", modernKey.replaceAll("\n", "\r\n"), 0o600, "error in libcrypto"],
  ["unterminated", modernKey.trimEnd(), 0o600, "error in libcrypto"],
] as const) {
  const options = name === "public" ? {} : beforeRelease;
  test(`a key file that is ${name} is not called the wrong key`, options, async () => {
    writeFileSync(file(name), key);
    chmodSync(file(name), mode);
    const { exitCode, text } = await runAsAda(name, "history");
    assert.equal(exitCode, 1);
    assert.equal(
      text.slice(text.indexOf("etcd-cluster: ")).replace(/ \(publickey[^)]*\)/, ""),
      `etcd-cluster: ssh cannot read a key on this machine: it must be a private key, with mode 0600, Unix line ends and a last newline (Load key "${file(name)}": ${cause}; ${bastion.user}@127.0.0.1: Permission denied.)`,
    );
  });
}

test("a bastion that is down is named in ssh's own words", async () => {
  const session = new SshSession({ ...cluster, ...deadBastion, sshPrivateKey: openKey });
  const { exitCode = 0, stderr } = await execa("ssh", session.buildSshArguments("m1"), {
    env: { SHELL: "/bin/sh" },
    reject: false,
  });
  assert.equal(
    explainRemoteFailure({ code: exitCode, stdout: "", stderr, timedOut: false }),
    `ssh: connect to host 127.0.0.1 port ${deadBastion.bastionLogin.port}: Connection refused`,
  );
});

test("a relay stops logging in to a member that has refused the key, but not to others", async (t) => {
  const { PATH } = process.env;
  process.env["PATH"] = shell.variables.PATH;
  t.after(() => (process.env["PATH"] = PATH));
  const keyFile = file("changing");
  writeFileSync(keyFile, readFileSync(file("open")), { mode: 0o600 });
  const session = new SshSession({ ...cluster, operator: { ...ada, name: "ada", keyFile } });
  const { endpoints, tls } = await openMemberRelays(session, cluster.members);
  const connectUntilClosed = async (): Promise<void> => {
    const port = Number(new URL(endpoints[0] ?? "").port);
    const options = { ca: tls.ca, cert: tls.certificate, key: tls.key, servername: "localhost" };
    await once(connect(port, "127.0.0.1", options).resume(), "close").catch(() => undefined);
  };
  writeFileSync(keyFile, readFileSync(file("locked")));
  await connectUntilClosed();
  await waitFor("the refusal", 10, () => Promise.resolve(session.refusals.findReason("m1")));
  const calls = countSshCalls();
  await connectUntilClosed();
  assert.equal(countSshCalls(), calls);
  writeFileSync(keyFile, readFileSync(file("open")));
  assert.equal(await session.reachable(["m1", "m2"]), "m2");
  const later = performance.now() + 30_000;
  t.mock.method(performance, "now", () => later);
  assert.equal(await session.reachable(["m1", "m2"]), "m1");
});

test("an encrypted PEM key that is in ssh-agent logs in with --ssh-key", async (t) => {
  const env = { SSH_AUTH_SOCK: file("agent") };
  const agent = execa("ssh-agent", ["-D", "-a", env.SSH_AUTH_SOCK], { reject: false });
  t.after(() => agent.kill());
  await waitFor("ssh-agent", 10, () => Promise.resolve(existsSync(file("agent")) || undefined));
  await execa("ssh-add", [file("open")], { env });
  const { exitCode, stdout, text } = await runAsAda("locked", "ssh m1 echo in", env);
  assert.deepEqual([exitCode, stdout], [0, "in"], text);
});

test("--jump-host reaches a member while the bastion is down", async () => {
  publish(deadBastion);
  for (const host of ["tools", `${tools.user}@127.0.0.1:${tools.port}`]) {
    const { exitCode, stdout, text } = await runAsAda("open", `--jump-host ${host} ssh m1 echo in`);
    assert.deepEqual([exitCode, stdout], [0, "in"], text);
  }
});

test("--jump-host keeps a member's host key pinned, whatever the user's files trust", async () => {
  publish({ ...deadBastion, memberHostKeys: { m1: tools.hostKey, m2: tools.hostKey } });
  writeFileSync(file("known_hosts"), `* ${tools.hostKey}\n* ${member.hostKey}\n`);
  const { exitCode, stdout, text } = await runAsAda("open", "--jump-host tools ssh m1 echo in");
  assert.deepEqual([exitCode, stdout], [255, ""]);
  assert.match(text, /Host key for m1 has changed/);
});

for (const [emptied, cause] of [
  ["known_hosts", /--jump-host tools: Host key verification failed/],
  ["tools", /--jump-host tools: .*Permission denied .*`ssh-add`/],
] as const) {
  test(`--jump-host with an empty file ${emptied} tries one login, and says why`, async () => {
    writeFileSync(file(emptied), "");
    const { exitCode, text } = await runAsAda("open", "status --jump-host tools");
    assert.deepEqual([exitCode, countSshCalls()], [3, 1], text);
    assert.match(text, cause);
    assert.match(text, /etcd-cluster alarms .*? --ssh-key \S+ --jump-host tools /);
  });
}
