/** Moves all keys from another etcd into this cluster, or the other way. */

import { readFileSync } from "node:fs";
import { z } from "zod";
import { ports } from "../../../components/contract/ports.ts";
import { ChangingLine } from "../terminal/line.ts";
import { printable } from "../terminal/untrustedText.ts";
import { options, UsageError } from "../terminal/errors.ts";
import { Etcd, type Access } from "../migration/etcd.ts";
import { factsOf, introduction, blocker } from "../migration/facts.ts";
import { move, prove, type Report } from "../migration/move.ts";
import { withSnapshot } from "../migration/snapshot.ts";
import { SshSession } from "../remote/sshSession.ts";
import { pulumi, readStack } from "../stack/outputs.ts";

const usage = `move.ts --from URL[,URL] | --from FILE | --to URL[,URL] [--switch] [--revisions-go-back]
Moves all keys of another etcd into this stack's cluster, or with --to all of this cluster's into another one, while clients keep using the
old one. The new one has to be empty. It follows the old one until you press Enter, or with --switch until it has caught up; then the old one
becomes read-only, and you give your clients the new endpoints. Ctrl-C before that leaves the old one as it was; run this again to continue.
The other etcd has to be reachable from here. It is asked with etcdctl's variables: ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY (files),
ETCDCTL_USER and ETCDCTL_PASSWORD.
FILE was written by \`etcdctl snapshot save\`; that needs etcd and etcdutl on this machine.
For a backup of another cluster of this project, with its revisions: import-backup.ts.`;

type Environment = Readonly<Record<string, string | undefined>>;

/** The other etcd's endpoints, with credentials from etcdctl's variables. */
export function accessOf(urls: string, environment: Environment): Access {
  const endpoints = urls.split(",");
  const schemes = new Set(endpoints.map((url) => /^(https?):\/\/[^\s/@]+$/.exec(url)?.[1]));
  const [scheme] = schemes;
  if (schemes.size !== 1 || scheme === undefined) {
    throw new UsageError(
      `${urls}: expected https://HOST:2379, or several of one cluster with commas in between`,
    );
  }
  const file = (name: string): Buffer | undefined => {
    const path = environment[name] ?? "";
    return path === "" ? undefined : readFileSync(path);
  };
  const [certChain, privateKey] = [file("ETCDCTL_CERT"), file("ETCDCTL_KEY")];
  const credentials = {
    // The library's type wants one. Without it the system's authorities count.
    rootCertificate: file("ETCDCTL_CACERT") as Buffer,
    ...(privateKey && certChain ? { privateKey, certChain } : {}),
  };
  return {
    endpoints: endpoints.map((url) => (/:\d+$/.test(url) ? url : `${url}:2379`)),
    ...(scheme === "https" ? { credentials } : {}),
    ...userOf(environment),
  };
}

function userOf(environment: Environment): Pick<Access, "auth"> {
  const [username = "", ...typed] = (environment["ETCDCTL_USER"] ?? "").split(":");
  const password = environment["ETCDCTL_PASSWORD"] ?? typed.join(":");
  return username === "" ? {} : { auth: { username, password } };
}

const credentialsSchema = z.object({
  caCertificate: z.string(),
  clientCertificate: z.string(),
  clientKey: z.string(),
});

/** This stack's cluster, through the bastion. */
async function ownCluster(): Promise<Access> {
  const outputs: unknown = JSON.parse(await pulumi("stack", "output", "--json", "--show-secrets"));
  const { success, data } = credentialsSchema.safeParse(outputs);
  if (!success) {
    throw new Error(
      "the stack's outputs have no client certificate: export caCertificate, clientCertificate and clientKey of the EtcdCluster from your program, and run `pulumi up`",
    );
  }
  const local = await new SshSession(await readStack()).forward(ports.client);
  return {
    endpoints: local.map((port) => `https://localhost:${port}`),
    credentials: {
      rootCertificate: Buffer.from(data.caCertificate),
      certChain: Buffer.from(data.clientCertificate),
      privateKey: Buffer.from(data.clientKey),
    },
  };
}

/** Reports progress on stderr: ten times a second in a terminal, else every ten seconds. */
function reportOn(line: ChangingLine): Report {
  let shown = 0;
  return {
    now: (text) => {
      const now = performance.now();
      if (shown !== 0 && now - shown < (line.isTerminal ? 100 : 10_000)) return;
      shown = now;
      line.show(printable(text));
    },
    say: (text) => {
      line.clear();
      process.stderr.write(`${printable(text)}\n`);
      shown = 0;
    },
  };
}

/** Whether Enter was pressed since. */
function enter(): () => boolean {
  if (!process.stdin.isTTY) {
    throw new UsageError("there is no terminal to press Enter in: add --switch");
  }
  let isPressed = false;
  process.stdin.once("data", () => {
    isPressed = true;
    process.stdin.pause();
  });
  process.stdin.unref();
  return () => isPressed;
}

/** Runs the command `move`; returns its exit code. */
export async function moveAll(): Promise<number> {
  const { values } = options(usage, {
    from: { type: "string" },
    to: { type: "string" },
    switch: { type: "boolean" },
    "revisions-go-back": { type: "boolean" },
    help: { type: "boolean" },
  } as const);
  if (values.help === true) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const there = values.from ?? values.to;
  if (there === undefined || (values.from !== undefined && values.to !== undefined)) {
    throw new UsageError(`one of --from and --to is needed\nusage: ${usage}`);
  }
  const isSnapshot = values.from !== undefined && !/^https?:/.test(values.from);
  const ended = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => {
      ended.abort(new Error("interrupted"));
    });
  }
  const run = async (other: Access, isWanted: () => boolean): Promise<void> => {
    const line = reportOn(new ChangingLine(process.stderr));
    const both = [
      new Etcd(other, ended.signal),
      new Etcd(await ownCluster(), ended.signal),
    ] as const;
    const [from, to] = values.from === undefined ? [both[1], both[0]] : both;
    try {
      const facts = await factsOf(from, to);
      line.say(introduction(facts, isSnapshot));
      const problem = blocker(facts);
      if (problem !== undefined && values["revisions-go-back"] !== true) throw new Error(problem);
      const hint = isWanted() ? "" : ". Press Enter to switch";
      const request = { from, to, isWanted, hint, report: line };
      const moved = await move(request).catch((error: unknown) => {
        line.say("Not switched: the old etcd still serves. Run this again to continue.");
        throw error;
      });
      line.say(
        `Switched: ${moved.keys} keys; writes stopped for ${moved.stopMilliseconds} ms. Give your clients the new endpoints now.`,
      );
      await prove(request, moved);
      line.say("Compared again: all keys are the same.");
    } finally {
      for (const each of both) each.close();
    }
  };
  if (isSnapshot) {
    await withSnapshot(there, userOf(process.env), async (other) => run(other, () => true));
  } else {
    const other = accessOf(there, process.env);
    await run(other, values.switch === true ? () => true : enter());
  }
  return 0;
}
