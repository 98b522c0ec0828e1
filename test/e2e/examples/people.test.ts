/** Runs the packed command without a project or Pulumi, with a viewer's or an operator's policy. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { AutoScaling } from "@aws-sdk/client-auto-scaling";
import { S3 } from "@aws-sdk/client-s3";
import { SSM } from "@aws-sdk/client-ssm";
import { STS } from "@aws-sdk/client-sts";
import { defaultLabEtcdVersion, findBuiltEtcdFolder } from "../../../lab/toolchain/artifacts.ts";
import { waitFor } from "../../support/poll.ts";
import { must, run } from "../lab/support.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";
import type { ExampleStack } from "./harness/stack.ts";

async function signIn(stack: ExampleStack, role: "viewer" | "operator", name?: string) {
  const { region, roles } = (await stack.outputs()) as {
    region: string;
    roles: Record<string, string>;
  };
  const session = { RoleArn: roles[role], RoleSessionName: name ?? role };
  const { Credentials: got } = await new STS({}).assumeRole(session);
  const credentials = {
    accessKeyId: got?.AccessKeyId ?? "",
    secretAccessKey: got?.SecretAccessKey ?? "",
    sessionToken: got?.SessionToken ?? "",
  };
  const inFolder = (path: string): string => join(stack.folder, path);
  const variables = Object.entries({
    ...Object.fromEntries(
      Object.entries(stack.environment).filter(([key]) => key.startsWith("AWS_")),
    ),
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_SESSION_TOKEN: credentials.sessionToken,
    HOME: inFolder("empty"),
    PATH: `${inFolder("bin")}:${findBuiltEtcdFolder(defaultLabEtcdVersion) ?? ""}:/usr/bin:/bin`,
  }).map(([key, value]) => `${key}=${value}`);
  const command = join(dirname(stack.folder), "node_modules/.bin/etcd-cluster");
  const login = name === undefined ? [] : ["--operator", name, "--ssh-key", inFolder(name)];
  const words = ["-i", ...variables, command, "--cluster", "shop", "--region", region, ...login];
  const attempt = async (line: string) =>
    run("env", [...words, ...line.split(" ")], { cwd: inFolder("empty"), timeoutSeconds: 900 });
  const succeed = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await attempt(line);
    // A busy host raises the alarm `fsync-slow`, and these two then exit with 3.
    const isAlarm = code === 3 && /^(status|alarms)/.test(line);
    assert.ok(code === 0 || isAlarm, `${line}\n${stdout}\n${stderr}`);
    return stdout;
  };
  return { credentials, attempt, succeed };
}

async function viewer(stack: ExampleStack): Promise<void> {
  await (await signIn(stack, "operator", "ada")).succeed("backup create");
  const { succeed, credentials } = await signIn(stack, "viewer");
  await waitFor("every member's metrics", 180, async () => {
    assert.match(await succeed("status"), /3 of 3 members are up[^]*leader[^]*up to \d+ s old/);
    return true;
  });
  assert.match(await succeed("alarms"), /^no-leader /m);
  assert.match(await succeed("events"), /backup create, by ada as /);
  const { bucket: Bucket, backups } = JSON.parse(await succeed("backup list --json")) as {
    bucket: string;
    backups: { key: string }[];
  };
  const s3 = new S3({ credentials, forcePathStyle: true });
  const { Contents: [log] = [] } = await s3.listObjectsV2({ Bucket, Prefix: "journal/" });
  const fence = { AutoScalingGroupName: "shop-m1", MinSize: 0, DesiredCapacity: 0 };
  const forbidden: Record<string, () => Promise<unknown>> = {
    "read a backup": () => s3.getObject({ Bucket, Key: backups[0]?.key }),
    "read the log archive": () => s3.getObject({ Bucket, Key: log?.Key }),
    "read a desired state": () => s3.getObject({ Bucket, Key: "config/m1/wanted" }),
    "change the description": () => s3.putObject({ Bucket, Key: "description.json", Body: "" }),
    "read a key": () => new SSM({ credentials }).getParameter({ Name: "/shop/m1/agent-key" }),
    "fence a member": () => new AutoScaling({ credentials }).updateAutoScalingGroup(fence),
  };
  for (const [what, call] of Object.entries(forbidden))
    await assert.rejects(call(), { name: /^AccessDenied/ }, what);
  const vic = await signIn(stack, "viewer", "vic");
  assert.match(await vic.succeed("status --verbose"), /^m1 .* i-\w+ +3\.\d+\.\d+ .* healthy$/m);
  assert.match(await vic.succeed("logs leader --lines all"), /etcd-agent\[\d+\]: running/);
  assert.match((await vic.attempt("ssh m1 true")).stderr, /vic is a viewer/);
}

async function admin(stack: ExampleStack): Promise<void> {
  // The lab's credentials for a role last only minutes, so every command signs in again.
  const ada = async (line: string) => (await signIn(stack, "operator", "ada")).succeed(line);
  const read = async () => ada("etcdctl get /app/a --print-value-only");
  await ada("connect -- etcdctl --dial-timeout=30s --command-timeout=30s put /app/a 1");
  await ada("etcdctl del /app/a");
  const { value: revision } = await waitFor("the deletion in the log archive", 120, async () => {
    return /^(\d+) .* delete /m.exec(await ada("history --prefix /app/"))?.[1];
  });
  const moment = `--before-revision ${revision}`;
  assert.match(await ada(`revert --prefix /app/ ${moment} --confirm shop`), /reverted 1 keys$/);
  assert.equal(await read(), "1");
  await ada("etcdctl put /app/a 2");
  assert.match(await ada(`restore ${moment} --confirm shop`), /all 3 members verified$/);
  assert.equal(await read(), "1");
  assert.match(await ada("replace m2 --confirm shop"), /^m2: verified on i-/);
  await ada("fence m3 --confirm shop");
  await ada("unfence m3");
  await waitFor("m3 to return", 600, async () => ada("verify"));
}

example(
  "people",
  async (stack, context) => {
    for (const part of [viewer, admin]) await context.test(part.name, async () => part(stack));
  },
  {
    project: join(programFolder, "people"),
    upSeconds: 1200,
    prepare: async (stack) => {
      for (const name of ["empty", "bin"]) mkdirSync(join(stack.folder, name));
      symlinkSync(process.execPath, join(stack.folder, "bin/node"));
      for (const name of ["ada", "vic"]) {
        const file = join(stack.folder, name);
        await must("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", file]);
        await stack.set(name, readFileSync(`${file}.pub`, "utf8").trim());
      }
    },
  },
);
