/**
 * Stand-ins for a shell: `pulumi`, `ssh`, and on loopback two AWS accounts that both have a cluster
 * `dev`.
 */

import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { memberSecretNames } from "../../../components/contract/names/storage.ts";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import { clusterResources } from "../../support/operatorStack.ts";

export const [staging, production] = ["111111111111", "222222222222"];

const memberParameters = ["m1", "m2", "m3"].flatMap((member) =>
  Object.values(memberSecretNames).map((what) => ({ Name: `/dev/${member}/${what}` })),
);

/** The state of a cluster `dev` in an account, created by a provider with these settings. */
export function stateIn(account: string, settings: object = {}, base = "etcd") {
  const urn = `urn:pulumi:dev::etcd-cluster::pulumi:providers:aws::${base}`;
  const provider = { urn, type: "pulumi:providers:aws", id: "p", inputs: { ...settings } };
  const own = clusterResources(base);
  const parent = own[0]?.urn;
  const part = { urn: `${urn}-part`, type: "etcd-cluster:index:BackupBucket", parent };
  const id = `dev-${account}-eu-central-1`;
  const arn = `arn:aws:ec2:eu-central-1:${account}:x`;
  return [
    provider,
    ...own.map((each) => ({
      ...each,
      id: each.id.replace("vol-", `vol-${account}`),
      provider: `${urn}::p`,
      inputs: { tags: { [ownerTagKeys.cluster]: "dev" } },
      outputs: { ...each.outputs, arn },
    })),
    part,
    { urn: `${urn}-bucket`, type: "aws:s3/bucket:Bucket", id, parent: part.urn },
  ];
}

/** An access key is its account's number, and for a role's session `<account>-role`. */
export async function startShell() {
  const folder = mkdtempSync(join(tmpdir(), "etcd-accounts-"));
  const file = (name: string) => join(folder, name);
  const calls: string[] = [];
  const requests: { service: string; action: string; url: string; body: string }[] = [];
  const objects = new Map<string, string>();
  const results = new Map<string, string>();
  const replies = new Map<
    string,
    (request: IncomingMessage, body: string) => [number, string | Buffer]
  >();
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const [, key = "", region, service = ""] =
        /Credential=([^/]+)\/\d+\/([^/]+)\/([^/]+)/.exec(request.headers.authorization ?? "") ?? [];
      const form = new URLSearchParams(body);
      const jsonAction = request.headers["x-amz-target"]?.toString().split(".")[1];
      const action = jsonAction ?? form.get("Action") ?? request.method ?? "";
      calls.push(`${key} ${region} ${action}`);
      requests.push({ service, action, url: request.url ?? "", body });
      if (action === "PUT") objects.set(request.url ?? "", body);
      const own = replies.get(action)?.(request, body);
      if (own !== undefined) {
        response.writeHead(own[0]).end(own[1]);
        return;
      }
      const account = key.slice(0, 12);
      const answers: Record<string, string> = {
        GetCallerIdentity: `<Account>${account}</Account><Arn>arn:aws:iam::${account}:user/ada</Arn>`,
        AssumeRole: `<Credentials><AccessKeyId>${form.get("RoleArn")?.split(":")[4]}-role</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2099-01-01T00:00:00Z</Expiration></Credentials>`,
        DescribeParameters: JSON.stringify({ Parameters: memberParameters }),
        DescribeAutoScalingGroups: `<AutoScalingGroups><member><DesiredCapacity>1</DesiredCapacity><Tags><member><Key>${ownerTagKeys.cluster}</Key><Value>dev</Value></member></Tags></member></AutoScalingGroups>`,
      };
      const result = results.get(action) ?? answers[action] ?? "";
      if (result === "denied") response.statusCode = 403;
      response.end(
        jsonAction
          ? result
          : `<${action}Response><${action}Result>${result}</${action}Result></${action}Response>`,
      );
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const program = (name: string, script: string) => {
    writeFileSync(file(name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  };
  program(
    "pulumi",
    `env > '${file("environment")}'; echo "$1" >> '${file("ran")}'
    [ "$PULUMI_STACK" != none ] || { echo "error: no stack selected" >&2; exit 255; }
    [ "$1" != stack ] || cat '${file("state")}'`,
  );
  program("ssh", `echo ssh >> '${file("ran")}'; echo refused >&2; exit 1`);
  const profile = (name: string, key: string) =>
    `[profile ${name}]\naws_access_key_id=${key}\naws_secret_access_key=s\nregion=us-east-1\n`;
  const vault = JSON.stringify({ Version: 1, AccessKeyId: staging, SecretAccessKey: "s" });
  program("vault", `echo vault >> '${file("ran")}'; echo '${vault}'`);
  const profiles = [profile("staging", staging), profile("production", production)];
  writeFileSync(file("aws"), `${profiles.join("")}[profile vault]\ncredential_process=vault\n`);
  return {
    file,
    calls,
    requests,
    objects,
    /** Replaces the result of an action. */
    results,
    /** Replaces the status and the whole body of an action's response. */
    replies,
    program,
    variables: {
      PATH: `${folder}:/usr/bin:/bin`,
      HOME: folder,
      AWS_CONFIG_FILE: file("aws"),
      AWS_EC2_METADATA_DISABLED: "true",
      AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    },
    reset(resources: object[]) {
      writeFileSync(file("state"), JSON.stringify({ deployment: { resources } }));
      writeFileSync(file("ran"), "");
      calls.length = 0;
      requests.length = 0;
      objects.clear();
      results.clear();
      replies.clear();
    },
    stop() {
      server.close().closeAllConnections();
      rmSync(folder, { recursive: true });
    },
  };
}
