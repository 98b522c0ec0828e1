/** Tests how `accept` handles processes and signals. Its AWS calls are tested in the lab. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { AutoScaling } from "@aws-sdk/client-auto-scaling";
import { EC2 } from "@aws-sdk/client-ec2";
import { stringify } from "yaml";
import {
  runDetachedProcess,
  type DetachedSpawnOptions,
} from "../../../../scripts/accept/steps/childProcess.ts";
import type { AcceptanceStepContext } from "../../../../scripts/accept/steps/context.ts";
import {
  getProcessStartTime,
  getOwnProcessIdentity,
} from "../../../../scripts/accept/steps/process.ts";
import {
  listNamedResources,
  deleteUntrackedResources,
} from "../../../../scripts/accept/steps/findLeftovers.ts";
import { AcceptanceStack } from "../../../../scripts/accept/steps/stack.ts";
import { repositoryRoot as project } from "../../../../lab/toolchain/engine.ts";
import { buildInitialStackConfig } from "../../../../scripts/accept/settings.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { until } from "../../../support/poll.ts";
import { callCli } from "../../../support/inProcess/programs.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-accept-"));
after(() => {
  rmSync(folder, { recursive: true });
});

function manner(signal = new AbortController().signal): DetachedSpawnOptions {
  return {
    folder,
    environment: {},
    signal,
    timeoutSeconds: scaleDeadline(20),
    log: join(folder, "log"),
  };
}

test("a program's output is returned, and kept", async () => {
  const { code, stdout, all } = await runDetachedProcess(
    ["sh", "-c", "echo out; echo err >&2; exit 3"],
    manner(),
  );
  assert.deepEqual([code, stdout], [3, "out"]);
  assert.match(all, /err/);
  assert.match(readFileSync(join(folder, "log"), "utf8"), /^\$ sh -c .*\nout\nerr\n|err\nout\n/m);
});

test("an interrupted program ends as after Ctrl-C, and no other one starts", async () => {
  const stop = new AbortController();
  const marks = ["begun", "ended"].map((name) => join(folder, name));
  const script = 'trap "sleep 0.3; touch $1; exit" INT; touch "$0"; while :; do sleep 0.05; done';
  const running = runDetachedProcess(["sh", "-c", script, ...marks], manner(stop.signal));
  await until("the program has begun", () => existsSync(marks[0] ?? ""), 20);
  stop.abort(new Error("interrupted"));
  await assert.rejects(running, /interrupted/);
  assert.ok(existsSync(marks[1] ?? ""));
  await assert.rejects(
    runDetachedProcess(["touch", join(folder, "next")], manner(stop.signal)),
    /interrupted/,
  );
  assert.ok(!existsSync(join(folder, "next")));
});

test("a process is recognised later, and another one with the same pid is not mistaken for it", async () => {
  const child = spawn("sleep", [String(scaleDeadline(20))]);
  await once(child, "spawn");
  const started = getProcessStartTime(child.pid ?? 0);
  assert.ok(started);
  assert.equal(getProcessStartTime(child.pid ?? 0), started);
  assert.notEqual(getProcessStartTime(process.pid), started);
  child.kill();
  await once(child, "exit");
  assert.equal(getProcessStartTime(child.pid ?? 0), undefined);
});

test("a run ends although its output is not read", async () => {
  const mark = join(folder, "cleaned");
  const library = new URL("../../../../scripts/cli/terminal/errors.ts", import.meta.url);
  const script = `
    import { writeFileSync } from "node:fs";
    import { setTimeout } from "node:timers/promises";
    import { runCliMain as main } from ${JSON.stringify(library.href)};
    await main(async () => {
      for (let line = 0; line < 5; line += 1) {
        process.stdout.write(String(line));
        await setTimeout(20);
      }
      writeFileSync(${JSON.stringify(mark)}, "");
      return 0;
    }, () => undefined);`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", script]);
  child.stdout.destroy();
  assert.deepEqual(await once(child, "exit"), [0, null]);
  assert.ok(existsSync(mark));
});

/**
 * A stack, with something in Pulumi's place that notes what it is asked and answers with a code.
 */
function stackWith(t: TestContext, code: number) {
  const bin = mkdtempSync(join(folder, "bin-"));
  const asked = join(bin, "asked");
  const path = join(bin, "pulumi");
  writeFileSync(path, `#!/bin/sh\necho "$@" >> ${asked}\nexit ${code}\n`, { mode: 0o755 });
  const before = process.env["PATH"];
  process.env["PATH"] = `${bin}:${before ?? ""}`;
  t.after(() => (process.env["PATH"] = before));
  const stack = new AcceptanceStack(
    "accept-00000001",
    "eu-west-1",
    join(folder, "log"),
    manner().signal,
  );
  return { stack, commands: () => readFileSync(asked, "utf8").match(/stack \w+/g) };
}

const settingsFile = join(project, "Pulumi.accept-00000001.yaml");

test("a stack's settings say whether it may have resources, and are deleted with it", async (t) => {
  const { stack, commands } = stackWith(t, 0);
  try {
    await stack.create({ "aws:region": "eu-west-1", "accept:stack": "empty" });
    assert.equal(
      readFileSync(settingsFile, "utf8"),
      "config:\n  aws:region: eu-west-1\n  accept:stack: used\n",
    );
    await stack.remove();
    assert.deepEqual(commands(), ["stack init", "stack rm"]);
    assert.ok(!existsSync(settingsFile));
  } finally {
    rmSync(settingsFile, { force: true });
  }
});

test("the shell's Pulumi runs, even if Node's folder has another", async (t) => {
  const { execPath } = process;
  process.execPath = join(mkdtempSync(join(folder, "node-")), "node");
  t.after(() => (process.execPath = execPath));
  writeFileSync(join(process.execPath, "../pulumi"), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
  const { stack, commands } = stackWith(t, 0);
  await stack.remove();
  assert.deepEqual(commands(), ["stack rm"]);
});

test("a stack that cannot be made leaves nothing", async (t) => {
  const { stack } = stackWith(t, 1);
  try {
    await assert.rejects(stack.create({ "accept:stack": "empty" }), /^Error: pulumi stack init /);
    assert.match(readFileSync(settingsFile, "utf8"), /accept:stack: empty/);
    await stack.drop();
    assert.ok(!existsSync(settingsFile));
  } finally {
    rmSync(settingsFile, { force: true });
  }
});

test("--clean removes what a killed run left, and names the runs that it leaves alone", async () => {
  // No real account has this number, so the test leaves the real runs on this machine alone.
  const account = "000000000001";
  const sts = createServer((_, answer) => {
    const result = `<GetCallerIdentityResult><Account>${account}</Account></GetCallerIdentityResult>`;
    answer.end(`<GetCallerIdentityResponse>${result}</GetCallerIdentityResponse>`);
  });
  await once(sts.listen(0, "127.0.0.1"), "listening");
  const { port } = sts.address() as AddressInfo;
  const settings = (owner: object) =>
    buildInitialStackConfig({
      cluster: "",
      region: "eu-west-1",
      account,
      zones: [],
      adminCidrs: [],
      owner: { ...getOwnProcessIdentity(), ...owner },
    });
  const runs = {
    "accept-00000001": settings({ started: "at another time" }),
    "accept-00000002": settings({}),
    "accept-00000003": settings({ host: "elsewhere" }),
    "accept-00000004": {},
  };
  const fileOfRun = (name: string) => join(project, `Pulumi.${name}.yaml`);
  const bin = mkdtempSync(join(folder, "bin-"));
  writeFileSync(join(bin, "pulumi"), `#!/bin/sh\necho '{"url":"https://x"}'\n`, { mode: 0o755 });
  try {
    for (const [name, config] of Object.entries(runs)) {
      writeFileSync(fileOfRun(name), stringify({ config }));
    }
    const { stdout, exitCode } = await callCli(["accept", "--clean"], {
      cwd: folder,
      env: {
        PATH: `${bin}:${process.env["PATH"] ?? ""}`,
        AWS_ENDPOINT_URL: `http://127.0.0.1:${port}`,
        AWS_PROFILE: undefined,
        AWS_ACCESS_KEY_ID: "x",
        AWS_SECRET_ACCESS_KEY: "x",
      },
    });
    assert.match(stdout, /^the run accept-00000001 was killed; what it left in eu-west-1 is rem/m);
    assert.match(stdout, /^the run accept-00000002 is left alone: it still runs, as process/m);
    assert.match(stdout, /^the run accept-00000003 is left alone: it was started on elsewhere/m);
    assert.match(stdout, /^the run accept-00000004 is left alone: .* does not name its owner/m);
    assert.equal(exitCode, 1);
    assert.deepEqual(
      Object.keys(runs).filter((name) => !existsSync(fileOfRun(name))),
      ["accept-00000001"],
    );
  } finally {
    for (const name of Object.keys(runs)) rmSync(fileOfRun(name), { force: true });
    sts.close();
  }
});

test("what was being created when Pulumi died is looked for by its name as well", () => {
  const resource = (type: string, urn: string) => ({ type, urn, custom: true });
  const group = resource("aws:autoscaling/group:Group", "m1");
  const role = resource("aws:iam/role:Role", "role");
  const subnet = resource("aws:ec2/subnet:Subnet", "found by its tag");
  const deployment = {
    resources: [role, subnet],
    pending_operations: [{ type: "creating", resource: group }],
  };
  assert.deepEqual(listNamedResources({ deployment }), [role, group]);
});

test("when AWS refuses to delete one thing, the rest is deleted", async () => {
  const asked: string[] = [];
  const refusing = {
    send: (command: object) => {
      asked.push(command.constructor.name);
      return Promise.reject(new Error("in use"));
    },
  };
  const ec2 = Object.assign(new EC2(), refusing);
  const groups = Object.assign(new AutoScaling(), refusing);
  const left = ["vol-", "i-", "aws:autoscaling/group:Group", "vpc-"];
  await deleteUntrackedResources(
    { ec2, groups } as unknown as AcceptanceStepContext,
    left.map((type) => ({ type, id: "x" })),
  );
  assert.deepEqual(asked, [
    "DeleteVolumeCommand",
    "TerminateInstancesCommand",
    "DeleteAutoScalingGroupCommand",
  ]);
});
