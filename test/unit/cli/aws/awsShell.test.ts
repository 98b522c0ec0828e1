/** Tests the command in shells that are set up for `aws`: proxies, MFA, profiles and regions. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { createServer, request as sendRequest } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { after, beforeEach, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createServer as createTlsServer } from "node:tls";
import { S3 } from "@aws-sdk/client-s3";
import { execa } from "execa";
import { getAwsClientConfig } from "../../../../scripts/cli/aws/credentials.ts";
import { createTestCa } from "../../../support/agent/testCertificates.ts";
import { description } from "../../../support/operatorStack.ts";
import { poll } from "../../../support/poll.ts";
import { needs } from "../../../support/programs.ts";
import { production, staging, startShell, stateIn } from "../twoAccounts.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";

const shell = await startShell();
const awsPort = Number(new URL(shell.variables.AWS_ENDPOINT_URL).port);
const dev = "--cluster dev --region eu-central-1";
const device = `arn:aws:iam::${production}:mfa/ada`;
const role = `role_arn=arn:aws:iam::${staging}:role/on-call`;
appendFileSync(
  shell.file("aws"),
  `[profile mfa]\n${role}\nsource_profile=production\nmfa_serial=${device}
[profile chained]\n${role}\nsource_profile=mfa
[profile role]\n${role}\nsource_profile=production
[profile sso]\nsso_start_url=start\nsso_region=eu-west-1\nsso_account_id=${staging}\nsso_role_name=r
[default]\naws_access_key_id=${production}\naws_secret_access_key=s\n`,
);

// This is no loopback address, yet a call that misses the proxy ends at this file's own server.
const awsHost = "0.0.0.0";
const authority = await createTestCa("authority");
const { certificate: cert, key } = await authority.sign("aws", [awsHost]);
writeFileSync(shell.file("ca"), authority.certificate);
const secureAws = createTlsServer({ cert, key }, (socket) => {
  pipeline(socket, connect(awsPort, "127.0.0.1"), socket, () => undefined);
});
const proxied = new Set<string>();
const proxy = createServer((request, response) => {
  const { method, headers, url = "" } = request;
  proxied.add(new URL(url).origin);
  const path = url.slice(new URL(url).origin.length);
  const onward = { host: "127.0.0.1", port: awsPort, method, headers, path };
  request.pipe(sendRequest(onward, (answer) => answer.pipe(response)));
}).on("connect", ({ url = "", headers }, socket) => {
  proxied.add(url);
  const login = atob(headers["proxy-authorization"]?.split(" ")[1] ?? "");
  if (login === "ada:p@ss") {
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    secureAws.emit("connection", socket);
  } else socket.on("error", () => undefined).end("HTTP/1.1 407 Who\r\n\r\n");
});
await once(proxy.listen(0, "127.0.0.1"), "listening");
const proxyHost = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
const behindProxy = {
  AWS_ENDPOINT_URL: `https://${awsHost}:${awsPort}`,
  HTTPS_PROXY: `http://ada:p%40ss@${proxyHost}`,
  NODE_EXTRA_CA_CERTS: shell.file("ca"),
  AWS_PROFILE: "staging",
};

after(() => {
  proxy.close().closeAllConnections();
  shell.stop();
});
beforeEach(() => {
  shell.reset(stateIn(staging));
  shell.replies.set("GET", ({ url = "" }) => [
    200,
    url.includes("description.json") ? JSON.stringify(description) : "<Empty/>",
  ]);
  proxied.clear();
});

const inShell = (variables: object) =>
  ({
    env: { ...shell.variables, AWS_MAX_ATTEMPTS: "1", ...variables },
    extendEnv: false,
    reject: false,
  }) as const;
/** Node reads NODE_EXTRA_CA_CERTS only when a process starts. */
const run = async (line: string, variables: object) =>
  "NODE_EXTRA_CA_CERTS" in variables
    ? execa(process.execPath, [shippedCommand, ...line.split(" ")], inShell(variables))
    : callCli(line.split(" "), inShell(variables));
const keysOf = (account: string) => ({ AWS_ACCESS_KEY_ID: account, AWS_SECRET_ACCESS_KEY: "s" });
const listChanges = () => shell.calls.filter((call) => /Update|Delete/.test(call));
const unfencedBy = (accessKey: string) => [`${accessKey} eu-central-1 UpdateAutoScalingGroup`];

test("AWS calls use the proxy, and so does a profile that assumes a role", async () => {
  const { stderr } = await run(`unfence m1 ${dev}`, { ...behindProxy, AWS_PROFILE: "role" });
  assert.deepEqual(listChanges(), unfencedBy(`${staging}-role`), stderr);
  assert.deepEqual([[...proxied], shell.objects.size], [[`${awsHost}:${awsPort}`], 1]);
});

test("single sign-on uses the proxy", async () => {
  const cache = shell.file(".aws/sso/cache");
  mkdirSync(cache, { recursive: true });
  writeFileSync(
    join(cache, `${createHash("sha1").update("start").digest("hex")}.json`),
    JSON.stringify({ accessToken: "t", expiresAt: "2099-01-01T00:00:00Z" }),
  );
  const keys = { accessKeyId: staging, secretAccessKey: "s", sessionToken: "t", expiration: 4e12 };
  shell.replies.set("GET", () => [200, JSON.stringify({ roleCredentials: keys })]);
  const { stderr } = await run("unfence m1", { ...behindProxy, AWS_PROFILE: "sso" });
  assert.deepEqual(listChanges(), unfencedBy(staging), stderr);
});

test("status reads the bucket through the proxy", async () => {
  const { stdout } = await run("status", behindProxy);
  assert.ok(shell.calls.includes(`${staging} eu-central-1 GET`), stdout);
});

test("http_proxy serves a plain endpoint, but not one on this machine", async () => {
  const variables = { ...keysOf(staging), http_proxy: proxyHost };
  assert.equal((await run("unfence m1", variables)).exitCode, 0);
  assert.deepEqual([...proxied], []);
  const AWS_ENDPOINT_URL = `http://${awsHost}:${awsPort}`;
  assert.equal((await run("unfence m1", { ...variables, AWS_ENDPOINT_URL })).exitCode, 0);
  assert.deepEqual([[...proxied], shell.objects.size], [[AWS_ENDPOINT_URL], 2]);
});

test("a large upload passes http_proxy unchanged", async (t) => {
  const { env } = process;
  process.env = { ...shell.variables, ...keysOf(staging), http_proxy: proxyHost };
  t.after(() => (process.env = env));
  const [endpoint, Body] = [`http://${awsHost}:${awsPort}`, "x".repeat(3e6)];
  const client = new S3({ ...getAwsClientConfig("quick", { region: "eu-central-1" }), endpoint });
  await client.putObject({ Bucket: "dev", Key: "large", Body: Buffer.from(Body) });
  const areEqual = [...shell.objects.values()].map((stored) => stored === Body);
  assert.deepEqual([[...proxied], areEqual], [[endpoint], [true]]);
});

test("a proxy that refuses is named, without its password", async () => {
  const https_proxy = `http://ada:secret@${proxyHost}`;
  const { stderr } = await run(`alarms ${dev}`, { ...behindProxy, https_proxy });
  assert.equal(
    stderr.split("\n").at(-1),
    `etcd-cluster: cannot sign in to AWS: the proxy ${proxyHost} does not connect to ${awsHost} (status 407): check https_proxy, or add that host to no_proxy`,
  );
});

test("an AWS_PROFILE that does not exist is named", async () => {
  const { exitCode, stderr } = await run(`alarms ${dev}`, { AWS_PROFILE: "stagign" });
  assert.equal(
    stderr.split("\n").at(-1),
    'etcd-cluster: cannot sign in to AWS: AWS_PROFILE is "stagign", but there is no such profile: `aws configure list-profiles` lists yours (Could not load credentials from any providers)',
  );
  assert.equal(exitCode, 1);
});

/** Runs a command on a terminal, and answers its prompt later than the progress line is drawn. */
async function answerMfaPrompt(line: string, AWS_PROFILE: string, keys: string) {
  const command = `exec ${process.execPath} ${shippedCommand} ${line}`;
  const child = execa("script", ["-qec", command, "/dev/null"], inShell({ AWS_PROFILE }));
  let shown = "";
  child.stdout.on("data", (chunk: Buffer) => (shown += chunk.toString()));
  const prompt = `MFA code for ${device}: `;
  try {
    const liveScreen = "\u001b[?1049h";
    const isOver = () =>
      shown.includes(prompt) || shown.includes(liveScreen) || child.exitCode !== null || undefined;
    await poll(isOver, 60, 50, () => new Error(shown));
    await sleep(1200);
    assert.ok(shown.endsWith(prompt), shown);
    child.stdin.write(keys);
    const { exitCode, stdout } = await child;
    return { exitCode, stdout, prompts: shown.split(prompt).length - 1 };
  } finally {
    child.kill();
  }
}

test("an MFA code is asked for once on a terminal", needs("script"), async () => {
  const { exitCode, prompts } = await answerMfaPrompt(`unfence m1 ${dev}`, "mfa", "123 456\n");
  assert.deepEqual([exitCode, prompts, listChanges()], [0, 1, unfencedBy(`${staging}-role`)]);
  const form = new URLSearchParams(shell.requests[0]?.body);
  assert.deepEqual([form.get("SerialNumber"), form.get("TokenCode")], [device, "123456"]);
});

test("a wrong MFA code is sent once, and AWS's reason is shown", needs("script"), async () => {
  const error = "<Error><Code>AccessDenied</Code><Message>invalid code</Message></Error>";
  shell.replies.set("AssumeRole", () => [403, `<ErrorResponse>${error}</ErrorResponse>`]);
  const { exitCode, prompts, stdout } = await answerMfaPrompt("unfence m1", "mfa", "000000\n");
  assert.deepEqual([exitCode, prompts, shell.calls.length], [1, 1, 1]);
  assert.match(stdout, /invalid code/);
});

test("the live screen waits for the MFA code, and Ctrl-C ends it", needs("script"), async () => {
  await answerMfaPrompt("status --watch", "chained", "\u0003");
  assert.deepEqual(shell.calls, []);
});

test("without a terminal, a profile with MFA fails with a remedy", async () => {
  const { exitCode, stderr } = await run(`unfence m1 ${dev}`, { AWS_PROFILE: "mfa" });
  assert.deepEqual([exitCode, shell.calls], [1, []]);
  assert.match(stderr, /export-credentials --profile mfa --format env\)"; unset AWS_PROFILE`$/);
});

test("a shell that names two accounts changes neither", async () => {
  const pasted = { AWS_PROFILE: "production", ...keysOf(staging) };
  const both = `AWS_PROFILE=production is for account ${production}, but AWS_ACCESS_KEY_ID is for account ${staging}`;
  for (const [line, variables, message] of [
    [`unfence m1 ${dev}`, pasted, both],
    ["purge dev --region eu-central-1 --confirm dev", pasted, both],
    [
      `unfence m1 ${dev}`,
      { AWS_DEFAULT_PROFILE: "staging" },
      `the default profile is for account ${production}, but AWS_DEFAULT_PROFILE=staging is for account ${staging}`,
    ],
  ] as const) {
    const { exitCode, stderr } = await run(line, variables);
    assert.ok(stderr.includes(message), stderr);
    assert.deepEqual([exitCode, listChanges(), shell.objects.size], [1, [], 0]);
  }
});

test("pasted keys whose account is unknown stop a change too", async () => {
  const identity = `<R><GetCallerIdentityResult><Account>${production}</Account></GetCallerIdentityResult></R>`;
  shell.replies.set("GetCallerIdentity", ({ headers }) =>
    headers.authorization?.includes(`=${staging}/`) ? [403, ""] : [200, identity],
  );
  const { stderr } = await run(`unfence m1 ${dev}`, {
    AWS_PROFILE: "production",
    ...keysOf(staging),
  });
  assert.match(stderr, /but AWS_ACCESS_KEY_ID is for an unknown account/);
  assert.deepEqual(listChanges(), []);
});

test("a profile and keys work together if they agree, or the state names the account", async () => {
  await run(`unfence m1 ${dev}`, { AWS_PROFILE: "staging", ...keysOf(staging) });
  await run("unfence m1", { AWS_PROFILE: "staging", ...keysOf(production) });
  assert.deepEqual(listChanges(), [...unfencedBy(staging), ...unfencedBy(staging)]);
});

test("purge asks for --region where AWS_DEFAULT_REGION and the profile disagree", async () => {
  const variables = { AWS_PROFILE: "staging", AWS_DEFAULT_REGION: "eu-west-1" };
  const { exitCode, stderr } = await run("purge dev --confirm dev", variables);
  assert.deepEqual([exitCode, shell.calls], [2, []]);
  assert.match(stderr, /AWS_DEFAULT_REGION is eu-west-1, but .* is us-east-1: .* --region$/);
  for (const [line, more, region] of [
    ["purge dev --region eu-north-1", {}, "eu-north-1"],
    ["purge dev", { AWS_REGION: "eu-south-1" }, "eu-south-1"],
    ["purge dev", { AWS_PROFILE: "vault" }, "eu-west-1"],
  ] as const) {
    const { stdout } = await run(line, { ...variables, ...more });
    assert.equal(stdout, `nothing is left of cluster dev in this account and ${region}`);
  }
});
