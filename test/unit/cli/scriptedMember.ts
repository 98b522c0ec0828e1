/**
 * A cluster of one member for the real command: an `ssh` that answers as the agent does and can
 * lose its connection, and a bucket. Each restore begins a generation, whatever its data.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { buildStateWithOutputs, hostKey, outputs } from "../../support/operatorStack.ts";
import { member } from "./outcomes.ts";
import { staging, startShell } from "./twoAccounts.ts";

export const sourceKey = `control/sources/${"a".repeat(64)}`;

/** One answer that fits each of the agent's commands. */
const answer = {
  cluster: "dev",
  roster: ["m1"],
  sees: [],
  canAttest: true,
  hasQuorum: false,
  isRestoring: false,
  phase: "open",
  epoch: 1,
  attested: [],
  unaccounted: [],
  candidates: [],
  source: { key: sourceKey, sha256: "a".repeat(64) },
  name: "m1",
  id: "1",
  clusterId: "1",
  role: "leader",
  version: "3.6.0",
  revision: 1,
  dbSizeBytes: 1,
  checkedAt: "2026-12-17T15:03:10Z",
  copy: sourceKey,
  upTo: 1,
  lost: { revisions: 1, keys: 1, generations: 0, isMore: false },
};

const { copy, upTo, revision, lost } = answer;
const point = { copy, upTo, revision, lost, generation: 1 };

const sshProgram = `
import base64, json, os, sys, time
os.chdir(sys.argv[1])
open(os.environ.get("ETCD_LOGGED_IN", os.devnull), "w")
last = sys.argv[-1].split()[-1]
words = json.loads(base64.b64decode(last)) if last != "true" else []
script = json.load(open("script"))
matches = lambda key: key in script and all(word in words for word in script[key].split())
def drop(key):
    if matches(key):
        print("progress: working\\nclient_loop: send disconnect: Broken pipe", file=sys.stderr)
        sys.exit(255)
drop("dropsBefore")
if matches("fails"):
    sys.exit("it failed")
if matches("doesNotKnow"):
    print("that is not an option of this command", file=sys.stderr)
    sys.exit(2)
if matches("hangsIn"):
    open("hangs", "w")
    parent = os.getppid()
    while os.getppid() == parent:
        time.sleep(0.05)
    sys.exit()
generation = int(open("generation").read())
if "switch" in words or "--confirm" in words or matches("beginsGenerationIn"):
    open("generation", "w").write(str(generation + 1))
drop("dropsAfter")
print(json.dumps({**json.load(open("answer")), "generation": generation, "begun": generation + 1}))
`;

/** Each value names a call of the agent by some of its words. */
type Script = Partial<
  Record<
    "dropsBefore" | "dropsAfter" | "fails" | "doesNotKnow" | "hangsIn" | "beginsGenerationIn",
    string
  >
>;

/** The cluster record's token, and what the stack says. */
interface ClusterFacts {
  readonly token?: string;
  readonly hasAccessControl?: true;
}

export async function startScriptedMember() {
  const shell = await startShell();
  const { file, objects, replies } = shell;
  const bucket = `dev-${staging}-eu-central-1`;
  const readGeneration = () => Number(readFileSync(file("generation"), "utf8"));
  const stored = () =>
    new Map(
      [...objects].map(([url, body]) => [url.split("?")[0]?.slice(bucket.length + 2) ?? "", body]),
    );
  const script = (steps: Script) => {
    writeFileSync(file("script"), JSON.stringify(steps));
  };
  writeFileSync(file("ssh.py"), sshProgram);
  return {
    file,
    script,
    readGeneration,
    program: shell.program,
    variables: { ...shell.variables, AWS_PROFILE: "staging" },
    listNotes: () => [...stored().keys()].filter((key) => key.includes(".restores/")),
    /** Replaces the text of every note. */
    editNotes(edit: (text: string) => string) {
      for (const [url, body] of objects)
        if (url.includes(".restores/")) objects.set(url, edit(body));
    },
    /** Adds the bucket `theirs` of another cluster, with one backup. */
    addOtherBucket(backup: string) {
      const own = replies.get("GET");
      const clusterUid = "22222222-2222-4222-8222-222222222222";
      const record = JSON.stringify({ clusterUid, generation: 1, source: { kind: "new" } });
      replies.set("GET", (request, body) => {
        const { pathname, searchParams } = new URL(request.url ?? "", "http://bucket");
        if (!pathname.startsWith("/theirs/")) return own?.(request, body) ?? [404, ""];
        if (pathname !== "/theirs/") return [200, record];
        const isListed = backup.startsWith(searchParams.get("prefix") ?? "");
        const listed = isListed ? `<Contents><Key>${backup}</Key></Contents>` : "";
        return [200, `<ListBucketResult>${listed}</ListBucketResult>`];
      });
      replies.set("PUT", () => [200, "<CopyObjectResult><ETag>1</ETag></CopyObjectResult>"]);
    },
    listCopies: () => [...stored().keys()].filter((key) => key.startsWith("backups/imported/")),
    denyBucket(methods = ["GET", "PUT"]) {
      for (const method of methods)
        replies.set(method, () => [403, "<Error><Code>AccessDenied</Code></Error>"]);
    },
    /** `facts` replace fields of the answer. Every member of the roster gives that answer. */
    reset(facts: Partial<typeof answer> = {}, { token = "next", ...more }: ClusterFacts = {}) {
      const { roster } = { ...answer, ...facts };
      const stack = {
        ...outputs,
        members: roster.map((name) => ({ ...member, name, groupName: `dev-${name}` })),
        memberHostKeys: Object.fromEntries(roster.map((name) => [name, hostKey(name)])),
        backupBucket: bucket,
        ...more,
      };
      shell.reset(buildStateWithOutputs(stack).deployment.resources);
      writeFileSync(file("answer"), JSON.stringify({ ...answer, point, ...facts }));
      writeFileSync(file("generation"), "1");
      script({});
      shell.program("ssh", `exec python3 '${file("ssh.py")}' '${file("")}' "$@"`);
      replies.set("GET", ({ url = "" }) => {
        const { pathname, searchParams } = new URL(url, "http://bucket");
        const key = pathname.slice(bucket.length + 2);
        const source = { kind: "snapshot", key: sourceKey };
        const clusterUid = "11111111-1111-4111-8111-111111111111";
        if (key === "control/cluster.json")
          return [200, JSON.stringify({ clusterUid, generation: readGeneration(), token, source })];
        if (key !== "") return [200, stored().get(key) ?? ""];
        const listed = [...stored()]
          .filter(([name]) => name.startsWith(searchParams.get("prefix") ?? ""))
          .map(
            ([name, body]) => `<Contents><Key>${name}</Key><Size>${body.length}</Size></Contents>`,
          );
        return [200, `<ListBucketResult>${listed.join("")}</ListBucketResult>`];
      });
    },
    stop: () => {
      shell.stop();
    },
  };
}
