/** Runs the same invocations through plain etcdctl and through ours, each against its own etcd. */

import assert from "node:assert/strict";
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { basename, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import * as paths from "../../../components/contract/names/machinePaths.ts";
import { createTestCa } from "../../support/agent/testCertificates.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import { Ends, type Side } from "../../support/etcd/moveEnds.ts";
import { buildStateWithOutputs, outputs } from "../../support/operatorStack.ts";
import { until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { shippedCommand } from "../../support/shippedCommand.ts";

const addresses = { plain: allocateAddress(), ours: allocateAddress() };
const ends = new Ends();

function write(name: string, text: string, mode = 0o600): string {
  writeFileSync(join(ends.folder, name), text, { mode });
  return join(ends.folder, name);
}

/** Like ssh, it reads all input, and the command has its own folder, variables and session. */
const ssh = (places: Record<string, string>): string => `#!/usr/bin/env python3
import base64, json, os, subprocess, sys, threading
open(os.environ["ETCD_LOGGED_IN"], "w")
def relocate(packed):
    text = base64.urlsafe_b64decode(packed).decode("latin1")
    for old, new in ${JSON.stringify(places)}.items(): text = text.replace(old, new)
    return text.encode("latin1")
words = relocate(sys.argv[-1].split()[-1])
env = {name: os.environ[name] for name in os.environ if name.startswith(("LC_", "PATH"))}
if "LC_ETCD_COMMAND_0" in env:
    # The paths come first. Spaces in the JSON keep this part at whole groups of base64.
    first = relocate(env["LC_ETCD_COMMAND_0"] + "==")
    env["LC_ETCD_COMMAND_0"] = base64.urlsafe_b64encode(b" " * (-len(first) % 3) + first).decode()
child = subprocess.Popen(json.loads(words), stdin=subprocess.PIPE, bufsize=0, env=env,
    cwd="${ends.folder}/member", start_new_session=True)
def pump():
    while data := os.read(0, 65536): child.stdin.write(data)
    child.stdin.close()
threading.Thread(target=pump, daemon=True).start()
os._exit(child.wait() & 255)
`;

interface Runner {
  readonly side: Side;
  readonly cwd: string;
  readonly command: readonly [string, ...string[]];
  /** Ids from earlier output. */
  readonly ids: Record<string, string>;
}

let plain: Runner;
let ours: Runner;
let env: Record<string, string>;

before(async () => {
  for (const name of ["bin", "member", "volume", "plain", "ours"])
    mkdirSync(join(ends.folder, name));
  const authority = await createTestCa("both");
  const server = await authority.sign("m1", Object.values(addresses));
  const [operator, app] = [await authority.sign("operator", []), await authority.sign("app", [])];
  const ca = write("ca.crt", authority.certificate);
  write("app.crt", app.certificate);
  write("app.key", app.key);
  const start = async (address: string): Promise<Side> =>
    ends.side({ tls: { address, server, ca: authority.certificate } });
  const sides = await Promise.all([start(addresses.plain), start(addresses.ours)]);
  const { programs } = sides[0].processes;
  const stack = {
    ...outputs,
    bastionHost: "",
    bastionHostKey: "",
    members: [{ ...outputs.members[0], address: addresses.ours }],
    caCertificate: authority.certificate,
    clientCertificate: operator.certificate,
    clientKey: operator.key,
  };
  write(
    "bin/pulumi",
    `#!/bin/sh\ncat ${write("state", JSON.stringify(buildStateWithOutputs(stack)))}\n`,
    0o755,
  );
  write("bin/df", "#!/bin/sh\necho 9000000 12000000\n", 0o755);
  const places = {
    [paths.getEtcdInstallDir("current")]: programs,
    [paths.pkiFiles.clientCa]: ca,
    [paths.dataVolumeMountPoint]: join(ends.folder, "volume"),
    [paths.backupLockPath]: join(ends.folder, "lock"),
  };
  write("bin/ssh", ssh(places), 0o755);
  env = {
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_ENDPOINT_URL: "http://127.0.0.1:1",
    AWS_MAX_ATTEMPTS: "1",
    NODE_COMPILE_CACHE: join(ends.folder, "cache"),
    NODE_NO_WARNINGS: "1",
    PATH: `${ends.folder}/bin:${programs}:${process.env["PATH"] ?? ""}`,
  };
  const access = [`--endpoints=https://${addresses.plain}:2379`, `--cacert=${ca}`];
  access.push(
    `--cert=${write("o.crt", operator.certificate)}`,
    `--key=${write("o.key", operator.key)}`,
  );
  const cwd = ends.folder;
  plain = { side: sides[0], cwd: join(cwd, "plain"), command: ["etcdctl", ...access], ids: {} };
  ours = {
    side: sides[1],
    cwd: join(cwd, "ours"),
    command: [process.execPath, shippedCommand, "etcdctl", "--"],
    ids: {},
  };
});
after(async () => ends.end());

interface Setup {
  readonly input?: string;
  /** Sends SIGINT once the output has this text. */
  readonly stopAt?: string;
  readonly env?: Record<string, string>;
  /** What our command adds to stderr. */
  readonly warning?: string;
}

/** Hides what differs between any two etcds or runs: ids, addresses, times, sizes and the log. */
const normalise = (text: string): string =>
  text
    .replace(/^(\{"level":|snapshot of m1).*\n/gm, "")
    .replace(/127\.[\d.]+:\d+| *\b[\da-f]{13,20}\b|[\d.]+ ?(µs|m?s|kB)\b|\d+%|m\d(?==)/g, "#");

async function run({ command, cwd, ids }: Runner, line: string, setup: Setup) {
  const args = (line.match(/'[^']*'|\S+/g) ?? []).map(
    (word) => ids[word] ?? word.replaceAll("'", ""),
  );
  const stdin = openSync(write(`input-${basename(cwd)}`, setup.input ?? "unread\n"), "r");
  const [file, ...words] = command;
  const child = execa(file, [...words, ...args], {
    cwd,
    env: { ...env, ...setup.env },
    reject: false,
    timeout: scaleDeadline(100_000),
    stdin: stdin as 0,
    encoding: "latin1",
    stripFinalNewline: false,
  });
  if (setup.stopAt !== undefined) {
    let text = "";
    child.stdout.on("data", (chunk: Buffer) => (text += chunk.toString()));
    await until(setup.stopAt, () => text.includes(setup.stopAt ?? ""), 90);
    child.kill("SIGINT");
  }
  const { stdout, stderr, exitCode, signal = "SIGKILL" } = await child;
  ids["$lease"] ??= /^lease (\w+) granted/.exec(stdout)?.[1] as string;
  ids["$member"] ??= /^Member +(\w+) added/.exec(stdout)?.[1] as string;
  ids["$leader"] ??= /^(\w+), started/.exec(stdout)?.[1] as string;
  const unread = readFileSync(stdin, "utf8");
  closeSync(stdin);
  const code = exitCode ?? 128 + constants.signals[signal];
  return {
    code,
    stdout: normalise(stdout),
    stderr: normalise(stderr),
    unread,
    files: readdirSync(cwd),
  };
}

/** Arguments, etcdctl's exit code, and more. They build on each other. */
const table: readonly (readonly [string, number, Setup?])[] = [
  ["put café 'two words'", 0],
  ["-w json p binary", 0, { input: "\0\u001b[31m\r\nü" }],
  ["put -- -k --stack", 0],
  ["put --ignore-value café", 0],
  ["get '' --prefix", 0],
  ["get binary", 0, { env: { ETCDCTL_WRITE_OUT: "json" } }],
  ["get a --rev 99", 1],
  ["get a --no-such-flag", 1],
  ["del café --prev-kv", 0],
  ["txn", 0, { input: 'mod("binary") > "0"\n\nput t yes\n\nput t no\n\n' }],
  ["put --prev-kv binary '{'", 0],
  ["put --prev-kv --hex binary ''", 0],
  ["put --prev-kv binary again", 0, { env: { ETCDCTL_WRITE_OUT: "simple", ETCDCTL_HEX: "1" } }],
  ["put --lease 1 k v", 1],
  ["del none", 0],
  ["del none -w fields", 0],
  ["txn -i", 0, { input: 'mod("z") > "0"\n\n\nput u ü\nget u\nget z\ndel --prev-kv -- -k\n\n' }],
  ["txn --hex", 0, { input: "\nget u\n\n\n" }],
  ["watch --rev 1 t", 130, { stopAt: "yes" }],
  [
    "watch t --rev=1 -- sh -c 'echo ran $ETCD_WATCH_VALUE | tee watched'",
    130,
    { stopAt: 'ran "yes"' },
  ],
  ["watch -i", 3, { input: "nonsense\n" }],
  // Before any lease: one that expires on a slow host would raise the raft index of one side first.
  ["endpoint status", 0],
  ["lease grant 600", 0],
  ["put --lease $lease leased", 0, { input: "value" }],
  ["lease timetolive $lease --keys", 0],
  ["lease keep-alive $lease", 130, { stopAt: "keepalived" }],
  ["lease list", 0],
  ["lease revoke $lease", 0],
  ["lease revoke $lease", 1],
  ["lease revoke x", 128],
  ["lock --ttl 600 l", 0, { stopAt: "l/" }],
  ["lock l -- sh -c 'echo $ETCD_LOCK_KEY | tee locked; exit 7'", 7],
  ["lock l echo --ttl 600 free", 0],
  ["elect e me", 0, { stopAt: "me" }],
  ["snapshot save a.db", 0],
  ["snapshot --command-timeout 90s save --dial-timeout=90s b.db", 0],
  ["snapshot save", 128],
  ["make-mirror", 128],
  ["compaction 3", 0],
  ["defrag --command-timeout=90s", 0],
  ["alarm list", 0],
  ["alarm disarm", 0],
  ["endpoint health", 0],
  ["endpoint hashkv --rev 3", 0],
  ["member list", 0],
  ["move-leader $leader", 0],
  ["member add m2 --learner --peer-urls http://127.0.0.1:2", 0],
  ["member update $member --peer-urls=http://127.0.0.1:3", 0],
  ["member promote x", 128],
  ["member remove $member", 0],
  ["downgrade validate 3.0", 1],
  ["downgrade enable 3.0", 1],
  ["downgrade cancel", 0],
  ["check perf --load none", 4],
  ["check datascale --load none", 4],
  ["role add reader", 0],
  ["role grant-permission reader read t", 0],
  ["role get reader", 0],
  ["role list", 0],
  ["user add root --interactive=false", 0, { input: "first\n" }],
  ["user passwd root --interactive=false", 0, { input: "pw\n" }],
  ["user add app --no-password", 0],
  ["user grant-role app reader", 0],
  ["user get app", 0],
  ["user list", 0],
  [
    "auth enable",
    0,
    {
      warning:
        "warning: the leader's agent turns authentication off again within about a minute, unless accessControl.enabled is true: set it in the program, and run `pulumi up`\n",
    },
  ],
  ["get t", 1],
  ["get t --cert ../app.crt --key=../app.key", 0],
  ["auth status --user root", 0, { input: "pw\n" }],
  ["put by root --user root", 0, { input: "pw\n" }],
  ["--user root --password pw auth disable", 0],
  ["user revoke-role app reader", 0],
  ["user delete app", 0],
  ["role revoke-permission reader t", 0],
  ["role delete reader", 0],
  ["version", 0],
  ["completion fish", 0],
  ["help put", 0],
];

/** The lines of the table that `make test` runs. They build on no other line. */
const mainLines = [
  "put café 'two words'",
  "-w json p binary",
  "get '' --prefix",
  "get a --rev 99",
  "del café --prev-kv",
  "txn",
  "put --prev-kv binary '{'",
  "watch t --rev=1 -- sh -c 'echo ran $ETCD_WATCH_VALUE | tee watched'",
  "lock l -- sh -c 'echo $ETCD_LOCK_KEY | tee locked; exit 7'",
  "elect e me",
  "snapshot --command-timeout 90s save --dial-timeout=90s b.db",
  "member list",
  "role add reader",
  "role grant-permission reader read t",
  "user add root --interactive=false",
  "user passwd root --interactive=false",
  "user add app --no-password",
  "user grant-role app reader",
  "auth enable",
  "get t",
  "get t --cert ../app.crt --key=../app.key",
  "put by root --user root",
  "--user root --password pw auth disable",
];

describe("etcdctl and ours", () => {
  for (const [line, code, setup = {}] of table) {
    it(line, mainLines.includes(line) ? {} : beforeRelease, async () => {
      const [wanted, got] = await Promise.all([run(plain, line, setup), run(ours, line, setup)]);
      assert.equal(wanted.code, code, wanted.stderr);
      assert.deepEqual(got, { ...wanted, stderr: wanted.stderr + (setup.warning ?? "") });
      assert.deepEqual(readdirSync(join(ends.folder, "member")), []);
    });
  }

  it("take the longest value that fits into an argument", async () => {
    const value = '\u0001"é\n'.repeat(26_000);
    for (const { command, side } of [plain, ours]) {
      const [file, ...words] = command;
      const { stdout, stderr } = await execa(file, [...words, "put", "long", value], {
        env,
        reject: false,
      });
      assert.equal(stdout, "OK", stderr);
      assert.ok((await side.client.get("long").string()) === value);
    }
  });

  it("save a snapshot that etcdutl accepts", async () => {
    await execa("etcdutl", ["snapshot", "status", join(ours.cwd, "b.db")], { env });
  });

  it("hold no lock for ever after SIGKILL", async () => {
    const [file, ...words] = ours.command;
    const child = execa(file, [...words, "lock", "killed"], { env, reject: false, buffer: false });
    const countHolders = () => ours.side.client.getAll().prefix("killed/").count();
    await until("the lock is held", async () => (await countHolders()) === 1, 60, 50);
    child.kill("SIGKILL");
    await until("the lock is free", async () => (await countHolders()) === 0, 60, 50);
    await child;
  });
});

describe("etcd-cluster", () => {
  const command = async (line: string) =>
    execa(process.execPath, [shippedCommand, ...line.split(" ")], {
      env,
      cwd: ours.cwd,
      reject: false,
    });

  it("takes etcdctl's flags without `--`, and refuses its own after them in one line", async () => {
    assert.equal(
      (await command("etcdctl --member m1 --hex get t")).stdout,
      "\\x74\n\\x79\\x65\\x73",
    );
    const { exitCode, stderr } = await command("etcdctl get /x --stack dev");
    assert.deepEqual(
      [exitCode, stderr],
      [2, "etcd-cluster: --stack is not an option of etcdctl: put it before etcdctl's arguments"],
    );
  });

  it("lets `check datascale` read the metrics, for which etcdctl ignores --cacert", async () => {
    const { stdout } = await run(ours, "check datascale", { stopAt: "\n" });
    assert.match(stdout, /^Start data scale check /);
  });

  it("does not blame the members for a missing ssh", async () => {
    const PATH = join(ends.folder, "without-ssh");
    mkdirSync(PATH);
    write("without-ssh/pulumi", `#!/bin/sh\n/bin/cat ${ends.folder}/state\n`, 0o755);
    const [file, ...words] = ours.command;
    const { exitCode, stderr } = await execa(file, [...words, "get", "t"], {
      env: { ...env, PATH },
      reject: false,
    });
    assert.deepEqual(
      [exitCode, ...stderr.split("\n").slice(-2)],
      [
        1,
        "ssh is not on this machine's PATH: spawn ssh ENOENT",
        "etcd-cluster: etcdctl was not run",
      ],
    );
  });

  it("connects to one member, so that `snapshot save` works", async () => {
    const state = readFileSync(join(ends.folder, "state"), "utf8");
    const other = JSON.stringify({ ...outputs.members[1], address: allocateAddress() });
    write("state", state.replace('"members":[', `"members":[${other},`));
    const { stdout } = await command("connect --member m1 -- etcdctl snapshot save c.db");
    assert.match(stdout, /^Snapshot saved at c\.db/);
  });
});
