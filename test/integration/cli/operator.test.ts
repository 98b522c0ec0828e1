/** Tests the code that the operators' scripts share. */

import assert from "node:assert/strict";
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { AutoScaling, type Activity, type AutoScalingGroup } from "@aws-sdk/client-auto-scaling";
import { execa } from "execa";
import { completed, snapshotCommand, snapshotOf } from "../../../scripts/cli/commands/etcdctl.ts";
import { verdict } from "../../../scripts/cli/remote/verification.ts";
import { rowOf, whyNoMachine } from "../../../scripts/cli/status/members.ts";
import { main, splitOwn } from "../../../scripts/cli/terminal/errors.ts";
import { explain, remoteCommand, sshConfig, Way } from "../../../scripts/cli/remote/sshSession.ts";
import { useRegionOf } from "../../../scripts/cli/stack/region.ts";
import { readStack, stackSchema, type Stack } from "../../../scripts/cli/stack/outputs.ts";
import { outputsFromState } from "../../../scripts/cli/stack/stateOutputs.ts";
import { bytes, table } from "../../../scripts/cli/terminal/table.ts";
import { chosenMembers } from "../../../scripts/cli/commands/fence.ts";
import { readBackup } from "../../../scripts/cli/commands/backup.ts";
import { statusTable } from "../../../scripts/cli/commands/status.ts";
import { disagreement } from "../../../scripts/cli/commands/verify.ts";
import { exported, hostKey, outputs } from "../../support/operatorStack.ts";

const stack: Stack = stackSchema.parse(outputs);

describe("remoteCommand", () => {
  const nasty = [
    ["plain"],
    ["two words", ""],
    ["$(reboot)", "`id`", "; rm -rf /", "a'b\"c\\d", "*", "~", "ü\n\t", "--flag=x y"],
  ];
  for (const words of nasty) {
    test(`every argument arrives unchanged: ${JSON.stringify(words)}`, async () => {
      const echo = ["python3", "-c", "import json,sys;print(json.dumps(sys.argv[1:]))", ...words];
      // What sshd does with the string it is sent.
      const { stdout } = await execa("sh", ["-c", remoteCommand(echo)]);
      assert.deepEqual(JSON.parse(stdout), words);
    });
  }
  test("data appears in the string only in base64", () => {
    const command = remoteCommand(["etcdctl", "put", "k", "'; reboot; '"], { root: true });
    assert.match(command, /^sudo -n python3 -c '[^']*' [A-Za-z0-9+/=]+$/);
  });
  test("the exit code is the program's", async () => {
    const result = await execa("sh", ["-c", remoteCommand(["sh", "-c", "exit 7"])], {
      reject: false,
    });
    assert.equal(result.exitCode, 7);
  });
});

test("calls that AWS throttles are repeated for seconds, not for one", async () => {
  let attempts = 0;
  await main("test", async () => {
    attempts = await new AutoScaling({ region: "eu-central-1" }).config.maxAttempts();
    return 0;
  });
  assert.equal(attempts, 8);
});

test("a member without a machine: what AWS says, and how a suspended group is resumed", () => {
  const StatusMessage = "You have requested more vCPU capacity. Launching EC2 instance failed.";
  const activities = [
    { Description: "Terminating EC2 instance: i-1", StatusCode: "Successful" },
    { Description: "Launching a new EC2 instance.", StatusCode: "Failed", StatusMessage },
    { Description: "Launching a new EC2 instance: i-1", StatusCode: "Successful" },
  ] as Activity[];
  const group = { AutoScalingGroupName: "dev-m1" } as AutoScalingGroup;
  assert.equal(whyNoMachine(group, activities), `no machine: ${StatusMessage}`);
  const suspended = { ...group, SuspendedProcesses: [{ ProcessName: "Launch" }] };
  assert.equal(
    whyNoMachine(suspended, activities),
    `no machine, and launching is suspended: ${StatusMessage} When the cause is fixed: aws autoscaling resume-processes --scaling-processes Launch --auto-scaling-group-name dev-m1`,
  );
});

describe("SSH to the machines", () => {
  test("ssh itself reads the configuration as it is meant", async () => {
    const way = new Way(stack);
    const config = join(way.folder, "config");
    const asked = async (host: string): Promise<Map<string, string>> => {
      const { stdout } = await execa("ssh", ["-G", "-F", config, host]);
      return new Map(
        stdout
          .split("\n")
          .map((line) => [line.slice(0, line.indexOf(" ")), line.slice(line.indexOf(" ") + 1)]),
      );
    };
    const member = await asked("m2");
    assert.equal(member.get("hostname"), "10.42.1.10");
    assert.equal(member.get("proxyjump"), "bastion");
    assert.equal(member.get("hostkeyalias"), "m2");
    assert.equal(member.get("user"), "admin");
    assert.equal(member.get("stricthostkeychecking"), "true");
    assert.equal(member.get("userknownhostsfile"), join(way.folder, "known_hosts"));
    assert.equal(member.get("identitiesonly"), "yes");
    assert.equal(member.get("forwardagent"), "no");
    const gate = await asked("bastion");
    assert.equal(gate.get("hostname"), "203.0.113.7");
    assert.equal(gate.get("proxyjump"), undefined);
    assert.match(readFileSync(join(way.folder, "known_hosts"), "utf8"), /^m2 ssh-ed25519 \S+m2$/m);
    assert.equal(statSync(join(way.folder, "key")).mode & 0o777, 0o600);
    assert.equal(statSync(way.folder).mode & 0o777, 0o700);
  });
  test("refused before the login: tried again; any other failure is not", async () => {
    const folder = mkdtempSync(join(tmpdir(), "etcd-operator-test-"));
    const { PATH } = process.env;
    const said = "kex_exchange_identification: Connection closed by remote host";
    const ssh = (failures: number, message: string): void => {
      writeFileSync(join(folder, "count"), "");
      writeFileSync(
        join(folder, "ssh"),
        `#!/bin/sh
cd ${folder} && echo >> count
[ "$(wc -l < count)" -gt ${failures} ] && exec echo done
echo '${message}' >&2; exit 255`,
        { mode: 0o755 },
      );
    };
    try {
      process.env["PATH"] = `${folder}:${PATH}`;
      ssh(2, said);
      assert.equal((await new Way(stack).run("m1", "true", 10)).stdout, "done");
      ssh(1, "Connection to 10.42.0.10 closed by remote host.");
      assert.equal((await new Way(stack).run("m1", "true", 10)).code, 255);
    } finally {
      process.env["PATH"] = PATH;
      rmSync(folder, { recursive: true });
    }
  });
  for (const ending of ["return", "throw", "SIGTERM"] as const) {
    test(`the key is gone when the script ends by ${ending}`, async () => {
      const lib = fileURLToPath(
        new URL("../../../scripts/cli/remote/sshSession.ts", import.meta.url),
      );
      const script = `
        import { Way } from ${JSON.stringify(lib)};
        console.log(new Way(${JSON.stringify(stack)}).folder);
        if (${JSON.stringify(ending)} === "throw") throw new Error("on purpose");
        if (${JSON.stringify(ending)} === "SIGTERM") { process.kill(process.pid, "SIGTERM"); setTimeout(() => {}, 5000); }`;
      const result = await execa(process.execPath, ["--input-type=module", "-e", script], {
        reject: false,
      });
      const folder = result.stdout.trim();
      assert.match(folder, /etcd-operator-/);
      assert.equal(existsSync(folder), false);
    });
  }
  test("a host name or key that could carry syntax is refused when the stack is read", () => {
    for (const change of [
      { bastionHost: "203.0.113.7 -o ProxyCommand=reboot" },
      { bastionHost: "-oProxyCommand=reboot" },
      { bastionHostKey: "ssh-ed25519 AAAA\nm1 ssh-ed25519 BBBB" },
      { memberHostKeys: { m1: "ssh-ed25519 $(reboot)" } },
      { members: [{ ...outputs.members[0], name: "m1\n  ProxyCommand reboot" }] },
      { members: [{ ...outputs.members[0], address: "10.42.0.10\nProxyCommand reboot" }] },
      { etcdVersion: "3.6.17/../../bin" },
    ]) {
      assert.equal(
        stackSchema.safeParse({ ...outputs, ...change }).success,
        false,
        JSON.stringify(change),
      );
    }
  });
  test("ssh is started for the stack's own machines only", async () => {
    for (const host of ["-oProxyCommand=reboot", "m3", "root@m1", ""]) {
      await assert.rejects(new Way(stack).run(host, "true", 1), /there is no member/);
    }
  });
  for (const [how, change, login] of [
    ["directly", { bastionHost: "", bastionHostKey: "", bastionLogin: null }, undefined],
    [
      "through a bastion of one's own",
      {
        bastionHost: "bastion.corp.example",
        bastionLogin: { port: 2222, user: "jump", privateKey: "-----BEGIN KEY-----" },
      },
      ["user jump", "port 2222", "hostname bastion.corp.example"],
    ],
  ] as const) {
    test(`members are reached ${how}`, async () => {
      const way = new Way(stackSchema.parse({ ...outputs, ...change }));
      // What ssh itself makes of the configuration.
      const asked = async (host: string): Promise<string[]> => {
        const { stdout } = await execa("ssh", ["-G", "-F", join(way.folder, "config"), host]);
        return stdout.split("\n");
      };
      const member = await asked("m1");
      assert.ok(member.includes("hostname 10.42.0.10"));
      assert.equal(member.includes("proxyjump bastion"), login !== undefined);
      const gate = await asked("bastion");
      for (const line of login ?? []) assert.ok(gate.includes(line), line);
      if (login === undefined) {
        await assert.rejects(way.run("bastion", "true", 1), /there is no bastion/);
      }
    });
  }
  test("the configuration holds no key", () => {
    assert.doesNotMatch(sshConfig(stack, "/tmp/x"), /PRIVATE KEY/);
  });
});

test("calls to AWS go to the stack's region, whatever the shell says", async (t) => {
  const bin = mkdtempSync(join(tmpdir(), "etcd-pulumi-"));
  const { PATH = "", AWS_REGION } = process.env;
  t.after(() => {
    rmSync(bin, { recursive: true });
    Object.assign(process.env, { PATH, AWS_REGION });
  });
  writeFileSync(join(bin, "outputs"), JSON.stringify(outputs));
  writeFileSync(join(bin, "pulumi"), `#!/bin/sh\nexec cat ${bin}/outputs`, { mode: 0o755 });
  Object.assign(process.env, { PATH: `${bin}:${PATH}`, AWS_REGION: "us-east-1" });
  await readStack();
  assert.equal(await new AutoScaling({}).config.region(), "eu-central-1");
  for (const [zone, region] of [
    ["us-gov-east-1a", "us-gov-east-1"],
    ["us-west-2-lax-1a", "us-west-2"],
  ] as const) {
    useRegionOf(zone);
    assert.equal(process.env["AWS_REGION"], region);
  }
});

describe("etcdctl's arguments", () => {
  const addresses = ["10.42.0.10", "10.42.1.10"];
  test("endpoints and certificates are filled in", () => {
    assert.deepEqual(completed(["get", "k"], addresses), [
      "--endpoints=https://10.42.0.10:2379,https://10.42.1.10:2379",
      "--cacert=/etc/etcd/pki/client-ca.crt",
      "--cert=/etc/etcd/pki/agent.crt",
      "--key=/etc/etcd/pki/agent.key",
      "get",
      "k",
    ]);
  });
  test("an option that the caller gives is not added again", () => {
    for (const given of [["--endpoints=x"], ["--endpoints", "x"]]) {
      const all = completed([...given, "get", "k"], addresses).join(" ");
      assert.equal(all.match(/--endpoints/g)?.length, 1);
    }
  });
  test("the file of a snapshot is this machine's", () => {
    const save = ["snapshot", "save"];
    assert.deepEqual(snapshotOf(["--user", "x", ...save, "save", "--command-timeout=60s"]), {
      file: "save",
      rest: ["--user", "x", ...save, "--command-timeout=60s"],
    });
    for (const other of [save, [...save, "--help"], ["put", ...save], ["snapshot", "x"]]) {
      assert.equal(snapshotOf(other), undefined);
    }
  });
  test("a snapshot is copied here, and deleted on the member's machine", async () => {
    const volume = mkdtempSync(join(tmpdir(), "etcd-volume-"));
    try {
      const save = async (script: string, freeKiB = 9_000_000) => {
        const df = `#!/bin/sh\necho Avail 1K-blocks\necho ${freeKiB} 12000000`;
        writeFileSync(join(volume, "df"), df, { mode: 0o755 });
        const etcdctl = ["sh", "-c", script, "etcdctl"];
        const command = snapshotCommand(etcdctl, { volume, lock: join(volume, "lock") });
        return execa("sh", ["-c", remoteCommand(command)], {
          reject: false,
          encoding: "buffer",
          env: { PATH: `${volume}:${process.env["PATH"] ?? ""}` },
        });
      };
      const saved = await save('echo saved; head -c 3000000 /dev/zero > "$1"; printf end >> "$1"');
      assert.equal(saved.exitCode, 0);
      assert.equal(saved.stdout.length, 3_000_003);
      const failed = await save('echo half > "$1"; echo "no leader" >&2; exit 5');
      assert.deepEqual([failed.exitCode, failed.stdout.length], [5, 0]);
      assert.equal(Buffer.from(failed.stderr).toString(), "no leader");
      const full = await save('echo all > "$1"', 4_500_000);
      assert.deepEqual([full.exitCode, full.stdout.length], [1, 0]);
      assert.match(Buffer.from(full.stderr).toString(), /no room for a copy/);
      assert.deepEqual(readdirSync(join(volume, "upkeep")), []);
    } finally {
      rmSync(volume, { recursive: true });
    }
  });
  test("own options end where etcdctl's arguments begin", () => {
    const cases: [string[], { own: string[]; rest: string[] }][] = [
      [["--", "get", "--prefix", "/"], { own: [], rest: ["get", "--prefix", "/"] }],
      [["--member", "m2", "--", "get"], { own: ["--member", "m2"], rest: ["get"] }],
      [
        ["--member=m2", "get", "--member", "x"],
        { own: ["--member=m2"], rest: ["get", "--member", "x"] },
      ],
      [["--endpoints=x", "put"], { own: [], rest: ["--endpoints=x", "put"] }],
    ];
    for (const [args, expected] of cases) assert.deepEqual(splitOwn(args, ["--member"]), expected);
  });
});

const member = stack.members[0];
assert.ok(member);
const outcome = { code: 0, stdout: "", stderr: "", timedOut: false };

describe("status", () => {
  test("a row shows what the machine reports", () => {
    const said = {
      name: "m1",
      instanceId: "i-1",
      memberId: "a1",
      role: "leader",
      version: "3.6.17",
      revision: 7,
      dbSizeBytes: 20480,
      health: "healthy",
    };
    const row = rowOf(member, { ...outcome, stdout: JSON.stringify(said) });
    assert.equal(row.instanceId, "i-1");
    assert.equal(row.health, "healthy");
    assert.equal(row.volumeId, "vol-01");
    assert.match(
      statusTable([row]),
      /^m1 +eu-central-1a +10\.42\.0\.10 +i-1 +leader +3\.6\.17 +20 KiB +7 +healthy$/m,
    );
  });
  test("what a machine waits for is shown below the table", () => {
    const agent = {
      state: "waiting",
      wait: "volume-elsewhere",
      reason: "vol-01 is still attached to i-2",
    };
    const said = { name: "m1", health: "etcd does not answer", agent };
    const row = rowOf(member, { ...outcome, stdout: JSON.stringify(said) });
    assert.deepEqual(row.agent, agent);
    assert.match(
      statusTable([row]),
      /^m1 is waiting \(volume-elsewhere\): vol-01 is still attached to i-2$/m,
    );
  });
  test("what a machine refuses is shown below the table", () => {
    const agent = { state: "refused", reason: "the volume is a copy" };
    const said = { name: "m1", health: "etcd does not answer", agent };
    assert.match(
      statusTable([rowOf(member, { ...outcome, stdout: JSON.stringify(said) })]),
      /^m1 refuses to continue: the volume is a copy$/m,
    );
  });
  test("the last backup, the last drill and problems are shown below the table, once", () => {
    const now = 10_000_000;
    const minute = 60_000;
    const upkeepOf = (age: number, changes: object = {}) => ({
      name: "m1",
      health: "healthy",
      upkeep: {
        at: now,
        problems: {},
        newest: { key: `backups/m1/${age}`, takenAt: now - age * minute },
        drill: { at: now - age * minute, ok: true, by: "m3", said: `drill ${age}` },
        ...changes,
      },
    });
    const rows = [upkeepOf(5), upkeepOf(3, { problems: { backup: "no room" } })].map((said) =>
      rowOf(member, { ...outcome, stdout: JSON.stringify(said) }),
    );
    assert.deepEqual(statusTable(rows, now).split("\n").slice(3), [
      "last backup 3 min ago: backups/m1/3",
      "last restore drill 3 min ago: drill 3",
      "m1: backup failed: no room",
    ]);
    const bad = upkeepOf(180, {
      drill: { at: now, ok: false, by: "m3", said: "it is not good" },
      defragmentation: { at: now, said: "m2 defragmented" },
    });
    const row = rowOf(member, { ...outcome, stdout: JSON.stringify(bad) });
    assert.deepEqual(statusTable([row], now).split("\n").slice(2), [
      "last backup 3 h ago: backups/m1/180",
      "last restore drill 0 min ago: FAILED: it is not good",
      "m1, 0 min ago: m2 defragmented",
    ]);
  });
  test("the last defragmentation has both of its names, whichever the agent knows", () => {
    const last = { at: 7, said: "defragmented m2" };
    const none = { at: 9, problems: {} };
    const printed = (fields: object): unknown => {
      const stdout = JSON.stringify({ health: "healthy", upkeep: { ...none, ...fields } });
      return JSON.parse(JSON.stringify(rowOf(member, { ...outcome, stdout }).upkeep));
    };
    const both = { ...none, defragmentation: last, budget: last };
    assert.deepEqual(printed({ budget: last }), both);
    assert.deepEqual(printed({ defragmentation: last }), both);
    assert.deepEqual(printed({}), none);
  });
  test("a machine that cannot be reached has a row, and never a healthy one", () => {
    for (const bad of [
      {
        ...outcome,
        code: 255,
        stderr: "ssh: connect to host 10.42.0.10 port 22: Connection timed out",
      },
      { ...outcome, timedOut: true, code: -1 },
      { ...outcome, stdout: "not JSON" },
      { ...outcome, stdout: '{"name":"m1"}' },
    ]) {
      const row = rowOf(member, bad);
      assert.equal(row.name, "m1");
      assert.notEqual(row.health, "healthy");
      assert.equal(row.memberId, null);
    }
  });
});

describe("backup", () => {
  const taken = {
    key: `backups/m1/g000001-t0000000002-i0000000000000042-r0000000000000017-20260102T030405Z-${"a".repeat(64)}.db`,
    member: "m1",
    rank: { generation: 1, term: 2, index: 42 },
    revision: 17,
    takenAt: 1,
    sha256: "a".repeat(64),
  };
  test("the agent's answer is read", () => {
    const stdout = `${JSON.stringify(taken)}\n`;
    assert.deepEqual(readBackup("m1", { ...outcome, stdout }), taken);
  });
  test("anything else is not printed as a key", () => {
    for (const stdout of ["", "{}", JSON.stringify({ ...taken, key: "backups/m1/a\u001b[2J" })]) {
      assert.throws(() => readBackup("m1", { ...outcome, stdout }), /cannot be read/);
    }
  });
});

describe("verify", () => {
  const good = {
    name: "m1",
    id: "a1",
    clusterId: "c1",
    role: "leader",
    version: "3.6.17",
    revision: 7,
    dbSizeBytes: 1,
  };
  test("a complete answer means a verified member", () => {
    assert.ok("verified" in verdict("m1", { ...outcome, stdout: JSON.stringify(good) }));
  });
  test("everything else is a failure with a reason", () => {
    const failures: [Partial<typeof outcome>, RegExp][] = [
      [
        { code: 1, stderr: "progress\nm2: etcd at 10.42.1.10 does not answer: deadline" },
        /^m2: etcd at .* does not answer/,
      ],
      [{ code: 255, stderr: "Host key verification failed." }, /SSH: Host key verification failed/],
      [{ timedOut: true, code: -1 }, /did not answer in time/],
      [{ stdout: "{}" }, /cannot be read/],
    ];
    for (const [change, expected] of failures) {
      const answer = verdict("m1", { ...outcome, ...change });
      assert.ok("failure" in answer);
      assert.match(answer.failure, expected);
    }
  });
  test("members of two different clusters are detected, although each one reports no problem", () => {
    const of = (clusterId: string) =>
      verdict("m1", { ...outcome, stdout: JSON.stringify({ ...good, clusterId }) });
    assert.equal(disagreement([of("c1"), of("c1")]), undefined);
    assert.match(disagreement([of("c1"), of("c2")]) ?? "", /different clusters: c1, c2/);
  });
  test("the reason is the last line of the output", () => {
    assert.equal(explain({ ...outcome, code: 3 }), "ended with 3");
    assert.equal(explain({ ...outcome, code: 3, stderr: "one\ntwo\n" }), "two");
  });
  test("a wrong host key of the bastion is named as the reason, not the closed connection", () => {
    const stderr =
      "@@@@\nHost key verification failed.\nkex_exchange_identification: Connection closed by remote host\n";
    assert.equal(explain({ ...outcome, code: 255, stderr }), "Host key verification failed.");
  });
});

describe("a stack without outputs", () => {
  test("the same facts come from its resources", () => {
    const derived = stackSchema.parse(outputsFromState(exported));
    assert.deepEqual(
      derived.members.map(({ name, volumeId }) => [name, volumeId]),
      [
        ["m1", "vol-01"],
        ["m2", "vol-00"],
      ],
    );
    assert.equal(derived.bastionHost, "203.0.113.7");
    assert.equal(derived.bastionHostKey, hostKey("bastion"));
    assert.equal(derived.sshPrivateKey, outputs.sshPrivateKey);
    assert.equal(derived.etcdVersion, "3.6.17");
  });
  test("an empty state is not enough", () => {
    assert.equal(stackSchema.safeParse(outputsFromState({ deployment: {} })).success, false);
    assert.equal(stackSchema.safeParse(outputsFromState({})).success, false);
  });
});

test("a table's columns line up, and sizes are readable", () => {
  assert.equal(
    table(
      ["A", "LONG"],
      [
        ["xyz", "1"],
        ["", "2"],
      ],
    ),
    "A    LONG\nxyz  1\n     2",
  );
  assert.deepEqual([512, 20480, 5 * 1024 * 1024, 3 * 1024 ** 3].map(bytes), [
    "512 B",
    "20 KiB",
    "5.0 MiB",
    "3.0 GiB",
  ]);
});

test("members to fence are given one by one, each once; without a name none is fenced", () => {
  const names = (text: string) => chosenMembers(stack, text).map(({ name }) => name);
  assert.deepEqual(names("m2,m1,m2"), ["m2", "m1"]);
  assert.throws(() => chosenMembers(stack, undefined), /--members is missing/);
  for (const text of ["", "m9", "m2,", "all"]) {
    assert.throws(() => names(text), /there is no member/);
  }
});
