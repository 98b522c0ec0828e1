/**
 * A cluster of one for the commands that read the past: a real etcd with client certificates, and
 * the agent's code that archives and replays its log. `pulumi`, `ssh` and AWS are stand-ins.
 */

import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { Etcd3, type IKeyValue } from "etcd3";
import { execa } from "execa";
import { getEtcdInstallDir, pkiFiles } from "../../../components/contract/names/machinePaths.ts";
import type { EtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { uploadLogArchive } from "../../../scripts/agent/archive/upload.ts";
import { parseArchiveKey } from "../../../scripts/agent/cluster/archiveKey.ts";
import { buildLeaderReportKey } from "../../../scripts/agent/cluster/leaderReports.ts";
import {
  parseHistoryRequest,
  parsePastKeysRequest,
} from "../../../scripts/agent/commands/history.ts";
import { parseCommandOptions } from "../../../scripts/agent/commands/options.ts";
import { listKeyChanges } from "../../../scripts/agent/history/keyChanges.ts";
import { readPastKeys } from "../../../scripts/agent/history/pastKeys.ts";
import type { RestorePointRequest } from "../../../components/contract/api/pointRequest.ts";
import { deriveRevisionReading } from "../../../scripts/agent/cluster/revisionReadings.ts";
import { findRestorePoint } from "../../../scripts/agent/history/restorePoint.ts";
import { createTestCa } from "../agent/testCertificates.ts";
import { putBackup, waitUntilAfterBackup } from "../agent/archiveSupport.ts";
import { FakeS3 } from "../agent/fakeS3.ts";
import { buildStateWithOutputs, outputs } from "../operatorStack.ts";
import { until } from "../poll.ts";
import { allocateAddress, allocateRoster } from "./addresses.ts";
import { EtcdProcesses } from "./etcdProcesses.ts";
import { ensureDefaultEtcd, ensureEtcdVersion } from "./etcdPrograms.ts";
import { prepareTlsListener } from "./tlsFlags.ts";
import { callCli } from "../inProcess/programs.ts";
import { shippedCommand } from "../shippedCommand.ts";

const callerIdentity =
  "<GetCallerIdentityResponse><GetCallerIdentityResult><Account>123456789012</Account><Arn>arn:aws:iam::123456789012:user/ada</Arn></GetCallerIdentityResult></GetCallerIdentityResponse>";

/** Bytes from a latin1 string. */
export const bytes = (latin1: string): Buffer => Buffer.from(latin1, "latin1");

/** The range of the keys that begin with a prefix, which is empty or ends with a slash. */
export const prefixRange = (prefix: string) => ({
  key: bytes(prefix || "\0"),
  range_end: bytes(prefix.replace(/\/$/, "0") || "\0"),
});

export async function startArchivedCluster(version?: EtcdVersion) {
  const address = allocateAddress();
  const programs = await (version ? ensureEtcdVersion(version) : ensureDefaultEtcd());
  const folder = mkdtempSync(join(tmpdir(), "etcd-archived-"));
  const file = (name: string, content: string): string => {
    writeFileSync(join(folder, name), content, { mode: 0o700 });
    return join(folder, name);
  };
  const etcd = new EtcdProcesses(folder, programs);
  const member = etcd.member("m1");
  const authority = await createTestCa("both");
  const server = await authority.sign("m1", [address]);
  const operator = await authority.sign("operator", []);
  const flags = [
    "--unsafe-no-fsync",

    "--quota-backend-bytes=4000000000",
    ...prepareTlsListener(member, { address, server, ca: authority.certificate }),
  ];
  const clients: Etcd3[] = [];
  const connect = async (user: string): Promise<Etcd3> => {
    const { certificate, key } = await authority.sign(user, []);
    const client = new Etcd3({
      hosts: `https://${address}:2379`,
      grpcOptions: { "grpc.max_receive_message_length": -1 },
      credentials: {
        rootCertificate: bytes(authority.certificate),
        certChain: bytes(certificate),
        privateKey: bytes(key),
      },
    });
    clients.push(client);
    return client;
  };
  const s3 = new FakeS3();
  await s3.start();
  const { bucket } = s3;
  const record = { generation: 0, roster: allocateRoster("m1") };
  let client: Etcd3;
  let archiving = new AbortController();
  let archived: Promise<void> | undefined;
  const uploader = {
    /** While set, the upload gets no answer from etcd. */
    pause: undefined as Promise<unknown> | undefined,
    /** Without readings of the revision, the log is as that of an earlier release. */
    storesReadings: true,
    /** Whether an entry always seems to be unapplied, which makes each reading inexact. */
    blursReadings: false,
    /** How often the upload has caught up with etcd. */
    rounds: 0,
  };

  const status = async () => {
    const { header, leader, raftTerm, raftIndex, ...rest } = await client.maintenance.status();
    const applied = (rest as unknown as { raftAppliedIndex: string }).raftAppliedIndex;
    return {
      id: header.member_id,
      leader,
      raftTerm: BigInt(raftTerm),
      raftIndex: BigInt(raftIndex),
      raftAppliedIndex: BigInt(applied),
      revision: BigInt(header.revision),
    };
  };
  const revision = async (): Promise<number> =>
    Number((await client.kv.range({ key: bytes("x") })).header.revision);
  const backUp = async (): Promise<void> => {
    await waitUntilAfterBackup(await putBackup(etcd, member, record.generation, s3));
  };
  const archive = async (signal: AbortSignal): Promise<void> => {
    const own = { member: "m1", generation: record.generation };
    const ask = async () => {
      await uploader.pause;
      const now = await status();
      if (uploader.blursReadings) now.raftIndex += 1n;
      // A reading of revision 0 is parsed as none.
      return uploader.storesReadings ? now : { ...now, raftIndex: 0n, revision: 0n };
    };
    const task = { ...own, roster: ["m1"], seconds: 1, status: ask, signal, say: () => undefined };
    const reached = () => Promise.resolve(void (uploader.rounds += 1));
    const logFolder = join(member.data, "member", "wal");
    while (!signal.aborted) {
      const term = Number((await status()).raftTerm);
      const report = buildLeaderReportKey({ ...own, term, leader: "m1" });
      s3.objects.set(report, Buffer.alloc(0));
      s3.modifiedAt.set(report, new Date());
      await uploadLogArchive({ ...task, bucket, logFolder, reached }).catch(() => undefined);
      await sleep(100);
    }
  };
  const stopArchive = async (): Promise<void> => {
    archiving.abort();
    await archived;
  };
  const startEtcd = async (): Promise<void> => {
    etcd.start(member, [member], "new", flags);
    await etcd.serving(member);
    client = await connect("operator");
  };
  const startArchive = (): void => {
    archiving = new AbortController();
    archived = archive(archiving.signal);
  };
  const beginGeneration = async (): Promise<void> => {
    await startEtcd();
    record.generation += 1;
    await backUp();
    startArchive();
  };
  await beginGeneration();

  const queryLiveReading = async () => {
    const reading = deriveRevisionReading(await status(), await status(), "any");
    return hasLiveReading() ? { ...reading, generation: record.generation } : undefined;
  };
  const hasLiveReading = (): boolean => cluster.hasLiveReading;
  const answer = async (argv: string[]): Promise<[number, string]> => {
    const start = argv.findIndex((word) => ["status", "history", "keys"].includes(word));
    const [name = "", ...args] = argv.slice(start).map((word) => word.replaceAll("$$", "$"));
    if (name === "status") return [0, JSON.stringify({ role: "follower" })];
    if (cluster.hasEarlierAgent && args.includes("--key")) return [2, ""];
    const work = mkdtempSync(join(folder, "work-"));
    const live = {
      index: 0,
      uploadSeconds: 60,
      hasRevision: async (at: number) => cluster.read("none/", at).then(Boolean, () => false),
      saveSnapshot: async (to: string) => {
        cluster.snapshots += 1;
        await etcd.etcdctl(member, "snapshot", "save", to);
      },
    };
    const workDir = {
      folder: work,
      etcdFolder: programs,
      log: () => undefined,
      checkRoom: (_: unknown, logBytes: number) => {
        cluster.backupReads += 1;
        cluster.replays += Number(logBytes > 0);
        return Promise.resolve();
      },
      liveReading: await queryLiveReading(),
      ...(cluster.usesSnapshot ? { live, minLogBytes: 0 } : {}),
    };
    if (name === "history") {
      const request = parseHistoryRequest(parseCommandOptions(name, args));
      return [0, JSON.stringify(await listKeyChanges(bucket, record, request, workDir))];
    }
    const request = parsePastKeysRequest(parseCommandOptions("keys", args));
    return [0, JSON.stringify(await readPastKeys(bucket, record, request, workDir))];
  };
  const machine = createServer((request, response) => {
    void text(request)
      .then(async (packed) =>
        answer(JSON.parse(Buffer.from(packed, "base64").toString()) as string[]),
      )
      .catch((error: unknown) => [1, String(error)])
      .then((outcome) => response.end(JSON.stringify(outcome)));
  });
  await once(machine.listen(0, address), "listening");
  const sts = createServer((_, response) => {
    response.end(callerIdentity);
  });
  await once(sts.listen(0, "127.0.0.1"), "listening");
  const stack = {
    ...outputs,
    backupBucket: "bucket",
    bastionHost: "",
    bastionHostKey: "",
    members: [{ ...outputs.members[0], address }],
    caCertificate: authority.certificate,
    clientCertificate: operator.certificate,
    clientKey: operator.key,
  };
  mkdirSync(join(folder, "bin"));
  file(
    "bin/pulumi",
    `#!/bin/sh\ncat ${file("state.json", JSON.stringify(buildStateWithOutputs(stack)))}\n`,
  );
  file(
    "bin/ssh",
    `#!/usr/bin/env python3
import base64, json, os, socket, sys
if sys.argv[-1] == "true": sys.exit(0)
body = sys.argv[-1].split()[-1]
if "LC_ETCD_COMMAND_0" in os.environ:
    open(os.environ["ETCD_LOGGED_IN"], "w")
    text = base64.urlsafe_b64decode(os.environ["LC_ETCD_COMMAND_0"] + "==").decode()
    text = text.replace("${getEtcdInstallDir("current")}", "${programs}")
    text = text.replace("${pkiFiles.clientCa}", "${file("ca.crt", authority.certificate)}")
    os.environ["LC_ETCD_COMMAND_0"] = base64.urlsafe_b64encode(text.encode()).decode()
    os.execvp("python3", json.loads(base64.b64decode(body)))
link = socket.create_connection(("${address}", ${(machine.address() as AddressInfo).port}))
link.sendall(f"POST / HTTP/1.0\\r\\nContent-Length: {len(body)}\\r\\n\\r\\n{body}".encode())
code, output = json.loads(link.makefile("rb").read().split(b"\\r\\n\\r\\n", 1)[1])
(sys.stderr if code else sys.stdout).buffer.write(output.encode() + b"\\n")
sys.exit(code)
`,
  );

  const cluster = {
    etcd,
    member,
    s3,
    record,
    /** Where and as whom the agent reaches etcd. */
    listener: { address, ca: authority.certificate, client: operator },
    /** Whether the agent refuses `--key`, as that of 0.5.0 does. */
    hasEarlierAgent: false,
    /** Whether the agent's own etcd answers it. */
    hasLiveReading: true,
    /** Whether the agent takes revisions from a snapshot, however short the log is. */
    usesSnapshot: false,
    /** How often the agent has fetched a backup, as it does for every replay and every `get`. */
    backupReads: 0,
    replays: 0,
    snapshots: 0,
    uploader,
    /** Finds a restore point as the agent's `moment` does, and returns its messages too. */
    async findRestorePoint(request: RestorePointRequest) {
      const lines: string[] = [];
      const workDir = {
        folder: mkdtempSync(join(folder, "work-")),
        etcdFolder: programs,
        log: (line: string) => lines.push(line),
        liveReading: await queryLiveReading(),
      };
      const found = await findRestorePoint(bucket, record, request, workDir);
      return { ...found, cluster: "dev", lines };
    },
    /** The operator's client. */
    get client(): Etcd3 {
      return client;
    },
    connect,
    revision,
    backUp,
    stopArchive,
    /** Puts a key, and returns the revision. */
    async put(key: string, value: string, lease = "0"): Promise<number> {
      const { header } = await client.kv.put({ key: bytes(key), value: bytes(value), lease });
      return Number(header.revision);
    },
    /** etcd's own read, now or at a revision. */
    async read(prefix: string, at = 0): Promise<IKeyValue[]> {
      return (await client.kv.range({ ...prefixRange(prefix), revision: at })).kvs;
    },
    /** Waits until the bucket has the whole log. */
    async uploaded(): Promise<void> {
      // The applied index can still lack a write that etcd has just acknowledged.
      const { raftIndex } = await status();
      const isEnd = (key: string): boolean => {
        const { isRecent, rank } = parseArchiveKey(key) ?? {};
        const isOwn = isRecent === true && rank?.generation === record.generation;
        return isOwn && rank.index >= raftIndex;
      };
      await until("the log is in the bucket", () => [...s3.objects.keys()].some(isEnd), 60, 50);
    },
    /** Waits until the upload has caught up so many more times. */
    async uploaderRounds(count: number): Promise<void> {
      const goal = uploader.rounds + count;
      await until("the upload has caught up", () => uploader.rounds >= goal, 60, 50);
    },
    /** Kills etcd, and starts it on the same data. */
    async restart(): Promise<void> {
      await stopArchive();
      client.close();
      await etcd.stop(member, "SIGKILL");
      await startEtcd();
      startArchive();
    },
    /** Starts the next generation from a snapshot, with raised revisions. */
    async restore(): Promise<void> {
      await stopArchive();
      const snapshot = join(folder, "snapshot.db");
      await etcd.etcdctl(member, "snapshot", "save", snapshot);
      client.close();
      await etcd.stop(member, "SIGKILL");
      rmSync(member.data, { recursive: true });
      await etcd.restore(snapshot, member, ["--bump-revision=1000000000000", "--mark-compacted"]);
      await beginGeneration();
    },
    /** Runs `etcd-cluster`. With `preload`, a process of its own runs that code first. */
    async run(args: readonly (string | number)[], preload = "", input = "") {
      const env = {
        AWS_EC2_METADATA_DISABLED: "true",
        AWS_ENDPOINT_URL: s3.endpoint,
        AWS_ENDPOINT_URL_STS: `http://127.0.0.1:${(sts.address() as AddressInfo).port}`,
        AWS_REGION: "eu-central-1",
        AWS_ACCESS_KEY_ID: "test",
        AWS_SECRET_ACCESS_KEY: "test",
        PATH: `${folder}/bin:${process.env["PATH"] ?? ""}`,
      };
      if (preload === "") return callCli(args.map(String), { env, input });
      const before = `--import=data:text/javascript,${encodeURIComponent(preload)}`;
      const words = ["--no-warnings", before, shippedCommand, ...args.map(String)];
      return execa(process.execPath, words, { env, input, reject: false });
    },
    async stop(): Promise<void> {
      await stopArchive();
      for (const each of clients) each.close();
      machine.close();
      sts.close();
      await Promise.all([etcd.end(), s3.stop()]);
      rmSync(folder, { recursive: true });
    },
  };
  return cluster;
}
