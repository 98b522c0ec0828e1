/** The cluster of the program `people`: its settings, its machines, and the people who use it. */

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { STS } from "@aws-sdk/client-sts";
import { listLabMachines } from "../../../../lab/cli/fault/members.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { inside, must, run, type Outcome } from "../../lab/support.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { assertOnlyToleratedAlarms } from "../../../support/toleratedAlarms.ts";

export interface Connection {
  endpoints: string[];
  caCertificate: string;
  certificate: string;
  key: string;
}

export interface ShopOutputs {
  region: string;
  roles: Record<string, string>;
  members: { name: string; address: string }[];
  bastionHost: string;
  bastionHostKey: string;
  memberHostKeys: Record<string, string>;
  keyName: string;
  appMachine: string;
  clientConnections: Record<string, Connection>;
}

export async function readOutputs(stack: ExampleStack): Promise<ShopOutputs> {
  return (await stack.outputs()) as unknown as ShopOutputs;
}

/** Merges settings into the stack's config, without running `pulumi up`. */
export async function changeSettings(stack: ExampleStack, changes: object): Promise<void> {
  const file = join(stack.folder, "settings.json");
  const before = existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as object) : {};
  // Revocations add up, because none can be undone.
  const [earlier, added] = [before, changes].map(
    (each: { revokedClientKeys?: object }) => each.revokedClientKeys,
  );
  const revokedClientKeys = { ...earlier, ...added };
  const text = JSON.stringify({ ...before, ...changes, revokedClientKeys });
  writeFileSync(file, text);
  await stack.set("settings", text);
}

/** Creates the people's SSH keys, and the folders in which `signIn` runs their commands. */
export async function createPeople({ folder }: ExampleStack): Promise<void> {
  for (const name of ["empty", "bin"]) mkdirSync(join(folder, name));
  symlinkSync(process.execPath, join(folder, "bin/node"));
  for (const name of ["ada", "lea", "vic"])
    await must("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(folder, name)]);
}

/** The setting `operators` for these people. Only vic is a viewer. */
export function listOperators(stack: ExampleStack, ...names: string[]): object {
  const describe = (name: string) => ({
    role: name === "vic" ? "viewer" : "admin",
    sshPublicKey: readFileSync(join(stack.folder, `${name}.pub`), "utf8"),
  });
  return Object.fromEntries(names.map((name) => [name, describe(name)]));
}

/** The host's pid of the running machine that has this address or instance id. */
export async function findMachinePid(addressOrId: string): Promise<number> {
  const machine = (await listLabMachines()).find(
    ({ id, address, publicAddress, leaderPid }) =>
      leaderPid !== undefined && [id, address, publicAddress].includes(addressOrId),
  );
  assert.ok(machine?.leaderPid, `no machine is running at ${addressOrId}`);
  return machine.leaderPid;
}

/** Runs one of the host's programs with a machine's address and firewall. */
export async function runFrom(pid: number, argv: string[], timeoutSeconds = 60): Promise<Outcome> {
  return run("nsenter", ["-t", String(pid), "-n", "--", ...argv], { timeoutSeconds });
}

/** Each member's machine, and the start of its etcd. */
export async function readEtcdStarts({ members }: ShopOutputs): Promise<string[]> {
  const script = "cat /etc/machine-id; systemctl show -p InvocationID etcd.service";
  const read = async ({ address }: { address: string }) =>
    (await inside(await findMachinePid(address), ["sh", "-c", script])).stdout;
  return Promise.all(members.map(read));
}

/** Plain ssh with one key file: to the bastion from outside, or to a member from the bastion. */
export async function ssh(
  { bastionHost }: ShopOutputs,
  to: { host: string; login: string; keyFile: string },
  ...words: string[]
): Promise<Outcome> {
  const options = [
    "IdentitiesOnly=yes",
    "IdentityAgent=none",
    "BatchMode=yes",
    "ConnectTimeout=20",
    "StrictHostKeyChecking=no",
    "UserKnownHostsFile=/dev/null",
    "LogLevel=ERROR",
  ].map((option) => `-o${option}`);
  const argv = ["-F/dev/null", ...options, "-i", to.keyFile, `${to.login}@${to.host}`, ...words];
  return to.host === bastionHost
    ? run("ssh", argv, { timeoutSeconds: 900 })
    : runFrom(await findMachinePid(bastionHost), ["ssh", ...argv], 900);
}

/** Temporary credentials that have only the viewer's or the operator's policy. */
export async function assumeRole({ roles }: ShopOutputs, role: string, session = role) {
  const request = { RoleArn: roles[role], RoleSessionName: session };
  const { Credentials: got } = await new STS({}).assumeRole(request);
  return {
    accessKeyId: got?.AccessKeyId ?? "",
    secretAccessKey: got?.SecretAccessKey ?? "",
    sessionToken: got?.SessionToken ?? "",
  };
}

/** The packed command in an empty folder, without Pulumi, and with one role's credentials. */
export function signIn(stack: ExampleStack, outputs: ShopOutputs, role: string, name?: string) {
  const inFolder = (path: string): string => join(stack.folder, path);
  const attempt = async (line: string): Promise<Outcome> => {
    const credentials = await assumeRole(outputs, role, name);
    const variables = Object.entries({
      ...Object.fromEntries(
        Object.entries(stack.environment).filter(([key]) => key.startsWith("AWS_")),
      ),
      AWS_ACCESS_KEY_ID: credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      AWS_SESSION_TOKEN: credentials.sessionToken,
      HOME: inFolder("empty"),
      PATH: `${inFolder("bin")}:${await ensureDefaultEtcd()}:/usr/bin:/bin`,
    }).map(([key, value]) => `${key}=${value}`);
    const command = join(dirname(stack.folder), "node_modules/.bin/etcd-cluster");
    const login = name === undefined ? [] : ["--operator", name, "--ssh-key", inFolder(name)];
    const words = [command, "--cluster", "shop", "--region", outputs.region, ...login];
    const place = { cwd: inFolder("empty"), timeoutSeconds: 900 };
    return run("env", ["-i", ...variables, ...words, ...line.split(" ")], place);
  };
  const succeed = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await attempt(line);
    // Restores and replaced machines take members away, one after another.
    const tolerated = ["leader-changes", "quorum-at-risk", "machine-or-volume-lost"];
    if (code === 3) assertOnlyToleratedAlarms(stdout, tolerated);
    else assert.equal(code, 0, `${line}\n${stdout}\n${stderr}`);
    return stdout;
  };
  return { attempt, succeed };
}
