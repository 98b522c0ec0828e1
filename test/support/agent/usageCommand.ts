/** Runs `etcd-cluster usage` against the delivered agent. `pulumi` and `ssh` are stand-ins. */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Etcd3 } from "etcd3";
import { buildStateWithOutputs, outputs } from "../operatorStack.ts";
import type { UpkeepCluster } from "./upkeepCluster.ts";
import { callCli } from "../inProcess/programs.ts";

/** A client of m1 that takes binary keys, and is faster than etcdctl. */
export function connectToFirstMember(cluster: UpkeepCluster): Etcd3 {
  const read = (name: string) => readFileSync(join(cluster.root("m1"), "etc/etcd/pki", name));
  return new Etcd3({
    hosts: `https://${cluster.members[0]?.address ?? ""}:2379`,
    credentials: {
      rootCertificate: read("client-ca.crt"),
      certChain: read("agent.crt"),
      privateKey: read("agent.key"),
    },
  });
}

/** Runs the command on a stack whose only member is m1. */
export async function runUsage(cluster: UpkeepCluster, ...args: string[]) {
  const bin = cluster.root("operator");
  mkdirSync(bin, { recursive: true });
  const members = outputs.members.slice(0, 1);
  const stack = { ...outputs, bastionHost: "", bastionHostKey: "", members };
  writeFileSync(join(bin, "state.json"), JSON.stringify(buildStateWithOutputs(stack)));
  writeFileSync(join(bin, "pulumi"), `#!/bin/sh\ncat ${bin}/state.json\n`, { mode: 0o700 });
  const ssh = `#!/usr/bin/env python3
import base64, json, os, sys
if sys.argv[-1] == "true": sys.exit(0)
argv = json.loads(base64.b64decode(sys.argv[-1].split()[-1]))
if "usage" not in argv: sys.exit(print('{"role": "follower"}'))
words = [word.replace("$$", "$") for word in argv[argv.index("usage"):]]
os.execv("${process.execPath}", ["node", "${cluster.agentProgram}", *words])
`;
  writeFileSync(join(bin, "ssh"), ssh, { mode: 0o700 });
  return callCli(["usage", ...args], {
    env: {
      ...cluster.environment("m1"),
      AWS_EC2_METADATA_DISABLED: "true",
      PATH: `${bin}:${process.env["PATH"] ?? ""}`,
    },
  });
}
