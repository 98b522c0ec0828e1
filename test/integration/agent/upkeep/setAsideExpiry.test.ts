/**
 * Follows a real etcd's data from an operator's restore to its deletion, and kills the agent at each
 * step on the way.
 */

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { statusResponseSchema } from "../../../../components/contract/api/agentResponses.ts";
import type { AgentAction } from "../../../../scripts/agent/decisions/facts.ts";
import { installStubs } from "../../../support/agent/agentMachine.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { dataWith, facts, present, snapshot } from "../../../unit/agent/facts.ts";

const sha256 = hash("sha256", "data");
const restoreRequest = { generation: 1, token: "t", isAbandoned: false };
const library = join(import.meta.dirname, "../../../support/agent/agentLibrary.ts");
const timeout = scaleDeadline(180_000);

/** Has a member fetch the source of a restore. Returns whether it has noted that it serves. */
async function stageOn(cluster: UpkeepCluster, member: string): Promise<boolean> {
  const run = join(cluster.root(member), "run/etcd-cluster");
  fs.rmSync(join(run, "restore-evidence.json"), { force: true });
  fs.mkdirSync(run, { recursive: true });
  const request = JSON.stringify({ ...restoreRequest, until: 1e12 });
  fs.writeFileSync(join(run, "restore-request.json"), request);
  cluster.cloud.objects.set(snapshot.key, Buffer.from("data"));
  const staged = await cluster.agent(member, "stage", "--key", snapshot.key, "--sha256", sha256);
  assert.equal(staged.stdout, "{}", staged.stderr);
  return fs.existsSync(join(run, "restore-evidence.json"));
}

it("only a member with a quorum has evidence, and none fails for it", { timeout }, async (t) => {
  const cluster = new UpkeepCluster(3, 2 ** 25);
  t.after(() => cluster.stop());
  await cluster.start();
  const members = ["m1", "m2", "m3"];
  const noted = await Promise.all(members.map(async (member) => stageOn(cluster, member)));
  assert.deepEqual(noted, [true, true, true]);
  await cluster.kill("m2");
  await cluster.kill("m3");
  assert.equal(await stageOn(cluster, "m1"), false);
});

describe("the data that a restore has replaced", { timeout }, () => {
  const cluster = new UpkeepCluster(1, 2 ** 25, { keepDays: 2 });
  const stubs = fs.mkdtempSync(join(tmpdir(), "etcd-set-aside-"));
  const onVolume = (...path: string[]): string => join(cluster.root("m1"), "var/lib/etcd", ...path);
  const listFolders = (): string[] =>
    fs.readdirSync(onVolume()).filter((name) => name.startsWith("set-aside-"));
  const readMark = (folder: string): string =>
    fs.readFileSync(onVolume(folder, "etcd-cluster.expires"), "utf8").trim();
  const arm = (point: string): void => {
    fs.writeFileSync(join(cluster.root("m1"), "run/etcd-cluster/die-at"), `${point}\n`);
  };
  const readNotice = async (): Promise<string | undefined> =>
    statusResponseSchema.parse(JSON.parse((await cluster.agent("m1", "status")).stdout)).notice;
  const next = { generation: 2, epoch: 3, source: snapshot };
  const context = {
    machine: {},
    status: { errors: [] },
    facts: facts({
      self: { ...facts().self, restoreRequest },
      disk: dataWith({ held: 2 }),
      record: present(next),
    }),
  };
  let removeStubs: () => void;
  let marked = "";
  /** Has the mark of another folder, as after a crash and a return to an earlier release. */
  let kept = "";

  /** Runs an action in a process of its own. Returns the signal that ended it, if any. */
  async function act(action: AgentAction): Promise<string | undefined> {
    const [file, root, step, data] = [library, cluster.root("m1"), action, context].map((each) =>
      JSON.stringify(each),
    );
    const given = `{ ...${data}, processState: { wal: { forget() {} } } }`;
    const script = `await (await import(${file})).loadAgentAtRoot(${root}).runAction(${step}, ${given})`;
    const ended = await execa(process.execPath, ["-e", script], { reject: false });
    assert.equal(ended.exitCode ?? 0, 0, ended.stderr);
    return ended.signal;
  }

  before(async () => {
    removeStubs = installStubs(stubs);
    await cluster.start();
    await cluster.etcdctl("m1", "put", "secret", "old");
  });

  after(async () => {
    await cluster.stop();
    removeStubs();
    fs.rmSync(stubs, { recursive: true });
  });

  it("is marked with its folder's name, wherever the agent dies", async () => {
    assert.equal(await stageOn(cluster, "m1"), true);
    await cluster.kill("m1");
    await act({ kind: "hold", epoch: 2 });
    const marker = JSON.parse(
      fs.readFileSync(onVolume("data/etcd-cluster.json"), "utf8"),
    ) as object;
    for (const point of ["mark:before", "mark:after", "rename:after"]) {
      assert.deepEqual(listFolders(), []);
      arm(`setAside:${point}`);
      assert.equal(await act({ kind: "setAside", generation: 1, because: "" }), "SIGKILL");
    }
    [marked = ""] = listFolders();
    assert.equal(readMark(marked), marked);

    kept = marked.replace(/T.*/, "T000000.000Z");
    fs.cpSync(onVolume(marked), onVolume(kept), { recursive: true });
    cluster.writeRecord(next);
    cluster.startEtcd("m1");
    await cluster.serving("m1");
    const renewed = JSON.stringify({ ...marker, generation: 2 });
    fs.writeFileSync(onVolume("data/etcd-cluster.json"), renewed);
  });

  it("stays while no backup of the next generation is proven", async () => {
    cluster.clockAheadHours = 49;
    cluster.cloud.refuse = (key) => key.startsWith("backups/");
    assert.deepEqual(Object.keys((await cluster.upkeep("m1")).problems), ["backup"]);
    assert.deepEqual(listFolders(), [kept, marked]);
    cluster.cloud.refuse = () => false;
    cluster.forget("m1");
  });

  it("stays for keepDays", async () => {
    cluster.clockAheadHours = 0;
    assert.equal(await readNotice(), undefined);
    cluster.clockAheadHours = 47;
    const { done, problems } = await cluster.upkeep("m1");
    assert.deepEqual([done.some((each) => each.startsWith("drill: ")), problems], [true, {}]);
    assert.deepEqual(listFolders(), [kept, marked]);
  });

  it("then goes as a whole, wherever the agent dies", async () => {
    cluster.clockAheadHours = 49;
    arm("expire:rename:before");
    assert.equal((await cluster.startAgent("m1", "upkeep")).signal, "SIGKILL");
    assert.deepEqual(listFolders(), [kept, marked]);
    arm("expire:rename:after");
    assert.equal((await cluster.startAgent("m1", "upkeep")).signal, "SIGKILL");
    assert.deepEqual(listFolders(), [kept]);
    assert.equal(readMark("scratch/expired"), marked);
    assert.deepEqual((await cluster.upkeep("m1")).problems, {});
    assert.deepEqual([listFolders(), fs.readdirSync(onVolume("scratch"))], [[kept], []]);
  });

  it("`status` names the other folder until it is deleted", async () => {
    assert.equal(
      await readNotice(),
      `old data stays in /var/lib/etcd/${kept} until you delete it, because it may hold writes that the cluster lacks: \`etcd-cluster runbook delete-data-that-was-set-aside\``,
    );
    fs.rmSync(onVolume(kept), { recursive: true });
    assert.equal(await readNotice(), undefined);
  });
});
