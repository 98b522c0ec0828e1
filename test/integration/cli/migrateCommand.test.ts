/** Runs `migrate` with real etcds, a fake `pulumi`, and a fake `ssh` that forwards ports. */

import assert from "node:assert/strict";
import { chmodSync, cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Etcd3 } from "etcd3";
import { execa } from "execa";
import { createTestCa, type Pem } from "../../support/agent/testCertificates.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import { Contenders } from "../../support/etcd/contenders.ts";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { prepareTlsListener } from "../../support/etcd/tlsFlags.ts";
import { buildStateWithOutputs, outputs } from "../../support/operatorStack.ts";
import { poll } from "../../support/poll.ts";
import { callCli } from "../../support/inProcess/programs.ts";
import { shippedCommand } from "../../support/shippedCommand.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-move-command-"));
const [ownAddress, otherAddress] = [allocateAddress(), allocateAddress()];
const otherUrl = `https://${otherAddress}`;
const password = "a password of theirs";

const ssh = `#!${process.execPath}
const { connect, createServer } = require("node:net");
const words = process.argv.slice(2);
for (const [at, word] of words.entries()) {
  if (word !== "-L") continue;
  const [host, port, address, remote] = words[at + 1].split(":");
  createServer((here) => {
    const there = connect(Number(remote), address);
    for (const [one, other] of [[here, there], [there, here]]) one.on("error", () => other.destroy()).pipe(other);
  }).listen(Number(port), host);
}
`;

let etcd: EtcdProcesses;
let own: Member;
let other: Member;
let environment: Record<string, string>;

function file(name: string, text: string, mode = 0o600): string {
  const path = join(folder, name);
  writeFileSync(path, text, { mode });
  return path;
}

before(async () => {
  const programs = await ensureDefaultEtcd();
  etcd = new EtcdProcesses(join(folder, "data"), programs);
  const authority = await createTestCa("both");
  const ca = file("ca.crt", authority.certificate);
  [own, other] = [etcd.member("own"), etcd.member("other")];
  const [forOwn, forOther, client] = [
    await authority.sign("m1", ["localhost"]),
    await authority.sign("other", [otherAddress]),
    await authority.sign("client", []),
  ];
  const listen = (member: Member, address: string, server: Pem): void => {
    etcd.start(member, [member], "new", [
      "--bcrypt-cost",
      "4",
      `--max-request-bytes=${(member === own ? 1.5 : 3) * 2 ** 20}`,
      ...prepareTlsListener(member, { address, server, ca: authority.certificate }),
    ]);
  };
  listen(own, ownAddress, forOwn);
  listen(other, otherAddress, forOther);
  await Promise.all([etcd.serving(own), etcd.serving(other)]);

  const bin = join(folder, "bin");
  mkdirSync(bin);
  const stack = {
    ...outputs,
    members: outputs.members.slice(0, 1).map((member) => ({ ...member, address: ownAddress })),
    caCertificate: authority.certificate,
    clientCertificate: client.certificate,
    clientKey: client.key,
  };
  file(
    "bin/pulumi",
    `#!/bin/sh\ncat ${file("outputs.json", JSON.stringify(buildStateWithOutputs(stack)))}\n`,
  );
  file("bin/ssh", ssh);
  for (const name of ["pulumi", "ssh"]) chmodSync(join(bin, name), 0o755);
  environment = {
    AWS_EC2_METADATA_DISABLED: "true",
    PATH: `${bin}${delimiter}${programs}${delimiter}${process.env["PATH"] ?? ""}`,
    NODE_NO_WARNINGS: "1",
    ETCDCTL_CACERT: ca,
    ETCDCTL_CERT: file("client.crt", client.certificate),
    ETCDCTL_KEY: file("client.key", client.key),
    ETCDCTL_USER: "root",
    ETCDCTL_PASSWORD: password,
  };
  await etcd.put(other, "theirs", "1");
  await etcd.etcdctl(other, "user", "add", `root:${password}`);
  await etcd.etcdctl(other, "user", "grant-role", "root", "root");
  await etcd.etcdctl(other, "auth", "enable");
});

after(async () => {
  await etcd.end();
  rmSync(folder, { recursive: true, force: true });
});

const ask = async (member: Member, ...args: readonly string[]): Promise<string> =>
  etcd.etcdctl(member, ...(member === other ? ["--user", `root:${password}`] : []), ...args);

const movingOut = ["out", "--confirm", "dev"];

/** Runs `migrate`, and returns its standard error without the line that names the target. */
async function moving(...args: readonly string[]) {
  const { exitCode, stderr } = await callCli(["migrate", ...args], {
    env: environment,
  });
  return { exitCode, stderr: stderr.replace(/^target: .*\n/, "") };
}

/** Runs `migrate` in a terminal, and types a key when it asks for Enter. */
async function typeAtPrompt(words: readonly string[], key: string, before?: () => Promise<void>) {
  const line = `exec ${process.execPath} ${shippedCommand} migrate ${words.join(" ")}`;
  const options = { env: environment, reject: false, stdin: "pipe", all: true } as const;
  const run = execa("script", ["-qec", line, "/dev/null"], options);
  let said = "";
  run.all.on("data", (chunk: Buffer) => {
    said += chunk.toString();
  });
  const findPrompt = () => said.includes("Press Enter to switch") || undefined;
  try {
    await poll(findPrompt, 60, 50, () => new Error(said));
    await before?.();
  } catch (error) {
    run.kill();
    throw error;
  }
  run.stdin.write(key);
  const { exitCode } = await run;
  assert.ok(!said.includes(password));
  return { exitCode, said };
}

async function readRevision(member: Member): Promise<bigint> {
  const fields = await ask(member, "get", "any", "--write-out=fields");
  return BigInt(/"Revision" : (\d+)/.exec(fields)?.[1] ?? assert.fail(fields));
}

/** Writes a key that no move copies, up to at least this revision. Returns the newest one. */
async function raiseRevision(member: Member, wanted: bigint): Promise<bigint> {
  for (let at = await readRevision(member); at < wanted; at += 1n)
    await ask(member, "put", "etcd-cluster/probe", "");
  return readRevision(member);
}

describe("migrate", () => {
  it("refuses to move out nothing", async () => {
    await ask(other, "del", "theirs");
    const { exitCode, stderr } = await moving("out", otherUrl, "--check", "--revisions-go-back");
    await ask(other, "put", "theirs", "1");
    assert.equal(exitCode, 1);
    assert.match(stderr, /1 problem:\n {2}- the old etcd has no keys to move: /);
  });

  it("without a terminal, switches only when told so in advance", async () => {
    const { exitCode, stderr } = await moving("in", otherUrl);
    assert.equal(exitCode, 2, stderr);
    assert.match(stderr, /add --switch/);
  });

  it("names a value that is too large, and its setting, before anything is copied", async () => {
    const client = new Etcd3({ hosts: other.clientUrl, auth: { username: "root", password } });
    await client.put("very/large").value(Buffer.alloc(1_700_000));
    const { exitCode, stderr } = await moving("in", otherUrl, "--switch");
    await client.delete().key("very/large");
    client.close();
    assert.equal(exitCode, 1);
    assert.match(
      stderr,
      /1 problem:\n {2}- the key "very\/large" has 1700010 bytes.*maxRequestMiB to 2 /,
    );
    assert.equal(await ask(own, "get", "", "--prefix"), "");
  });

  it("with --check only says what it would do", async () => {
    const { exitCode, stderr } = await moving("in", otherUrl, "--check");
    assert.equal(exitCode, 0, stderr);
    assert.match(
      stderr,
      /1 key, .*quota 2.0 GiB.*Revisions go up, .*health probes.*No problems; nothing was moved\.$/s,
    );
    assert.equal(await ask(own, "get", "", "--prefix"), "");
  });

  it("moves in when Enter is pressed, with a user's password; Ctrl-C before that ends it", async () => {
    const words = ["in", otherUrl, "--revisions-go-back"];
    const ended = await typeAtPrompt(words, "\u0003");
    assert.match(ended.said, /Not switched.*interrupted/s);
    assert.ok(
      ended.said.includes(`next: \`etcd-cluster migrate in ${otherUrl} --revisions-go-back\``),
      ended.said,
    );
    assert.equal(ended.exitCode, 1);
    await ask(other, "put", "theirs", "2");

    const { exitCode, said } = await typeAtPrompt(words, "\n");
    assert.equal(exitCode, 0, said);
    assert.match(said, /- 1 user \("root"\)/);
    assert.match(said, /Switched: .*all keys are the same \(1 key, 0 leases\)/s);
    assert.equal(await ask(own, "get", "theirs", "--print-value-only"), "2");
  });

  it("says that the move is done when it is typed again, and changes nothing", async () => {
    const { exitCode, stderr } = await moving("in", otherUrl, "--switch");
    assert.equal(exitCode, 1);
    assert.match(
      stderr,
      /^\S+ the move is done already: .* has 1 key\. Keep them, and give your clients the new endpoints$/,
    );
    await assert.rejects(ask(other, "put", "theirs", "9"), /corrupt cluster/);
  });

  it("refuses to move out to lower revisions, and to higher ones that are not compacted", async () => {
    await ask(other, "alarm", "disarm");
    await ask(other, "del", "theirs");
    const revision = await raiseRevision(own, (await readRevision(other)) + 1n);
    const lower = await moving(...movingOut, otherUrl, "--switch");
    assert.equal(lower.exitCode, 1);
    assert.match(
      lower.stderr,
      RegExp(`1 problem:\n.* --mark-compacted --bump-revision ${revision + 1_000_000_000n}\``),
    );
    const higher = await raiseRevision(other, revision + 2n);
    const uncompacted = await moving(...movingOut, otherUrl, "--switch");
    assert.equal(uncompacted.exitCode, 1);
    assert.match(uncompacted.stderr, RegExp(`1 problem:\n.* \`etcdctl compact ${higher}\``));
    assert.equal(await ask(other, "get", "theirs"), "");
    await ask(other, "compact", String(higher));
  });

  it("does not switch if the cluster's revision overtakes the other etcd's during the copy", async () => {
    const { exitCode, said } = await typeAtPrompt([...movingOut, otherUrl], "\n", async () => {
      await raiseRevision(own, await readRevision(other));
    });
    assert.equal(exitCode, 1, said);
    assert.match(said, /Not switched.*the old etcd's revision \d+ has overtaken/s);
    await ask(own, "put", "theirs", "3");
  });

  it("moves out again", async () => {
    await ask(other, "del", "", "--prefix");
    await ask(other, "compact", String(await raiseRevision(other, (await readRevision(own)) + 1n)));
    const { exitCode, stderr } = await moving(...movingOut, otherUrl, "--switch");
    assert.equal(exitCode, 0, stderr);
    assert.equal(await ask(other, "get", "theirs", "--print-value-only"), "3");
    await assert.rejects(ask(own, "put", "theirs", "4"), /corrupt cluster/);
    const again = await moving(...movingOut, otherUrl, "--switch");
    assert.match(again.stderr, /the move is done already/);
    await ask(own, "alarm", "disarm");
  });

  it("keeps the holder of a lock, the leader, and who comes next, in and out", async () => {
    const ends = [
      { member: other, auth: { username: "root", password } },
      { member: own },
    ] as const;
    for (const [from, to, direction] of [
      [ends[0], ends[1], ["in"]],
      [ends[1], ends[0], movingOut],
    ] as const) {
      await ask(to.member, "alarm", "disarm");
      await ask(to.member, "del", "", "--prefix");
      const contenders = new Contenders(etcd.programs);
      try {
        await contenders.queueUp(from);
        const { exitCode, stderr } = await moving(
          ...direction,
          `${otherAddress}:2379`,
          "--switch",
          "--revisions-go-back",
        );
        assert.equal(exitCode, 0, stderr);
        await contenders.assertSameTurns(to);
      } finally {
        await contenders.stop();
      }
    }
    await ask(own, "alarm", "disarm");
  });

  it("says that a member's database has no hash, and restores no file over keys", async () => {
    await etcd.stop(other, "SIGKILL");
    const { exitCode, stderr } = await moving("in", join(other.data, "member/snap/db"));
    assert.equal(exitCode, 1);
    assert.match(
      stderr,
      /^\S+db has no hash, .*\n.*1 problem:\n {2}- the new etcd has 7 keys already.*: keep them\. Otherwise use an empty cluster$/,
    );
  });

  it("names the file that it takes from a folder, and those that it leaves", async () => {
    const folder = mkdtempSync(join(other.data, "backups-"));
    cpSync(join(other.data, "member/snap/db"), join(folder, "Full"));
    writeFileSync(join(folder, "Incr"), "[{}]");
    const [line] = (await moving("in", folder)).stderr.split("\n");
    assert.equal(line, `taking ${folder}/Full, and leaving 1 other file ("Incr")`);
  });
});
