/** Tests the settings that take other resources' outputs: known, unknown, secret and missing ones. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { getStateResources } from "../../../scripts/cli/stack/deployment.ts";
import { bastionKeys } from "../../support/bastionKeys.ts";
import type { RunOptions, Settings } from "../../support/engine/standInStack.ts";
import { listJobTargets } from "../../support/renewals.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { ownStack, preview } from "./ownedStack.ts";

type Origin = "existing" | "new" | "secret" | "cluster";

/** Stands for an output in the settings, which reach the program as JSON. */
const from = <Value>(origin: Origin, value: Value): Value => ({ origin, value }) as Value;

/** `SOURCE` replaces the existing source. `PARTS` selects standalone parts. */
const program: RunOptions["program"] = ({ pulumi, Topic, settings, ...etcd }) => {
  const { SOURCE: name = "source", PARTS: parts } = process.env;
  const [ofCluster, resolve] = pulumi.deferredOutput<string>();
  const origins = {
    existing: new Topic("source", { name }, { deleteBeforeReplace: true }).arn,
    new: JSON.stringify(settings).includes('"new"') ? new Topic("new", { name: "new" }).arn : "",
    secret: pulumi.secret(""),
    cluster: ofCluster,
  };
  const args = JSON.parse(JSON.stringify(settings), (_, each: unknown) => {
    const { origin, value } = Object(each) as { origin?: Origin; value: unknown };
    return origin === undefined ? each : pulumi.output(origins[origin]).apply(() => value);
  }) as typeof settings;
  if (parts === undefined) {
    const cluster = new etcd.EtcdCluster("etcd", args);
    resolve(cluster.vpcId);
    return cluster;
  }
  const { region, adminCidrs, clientCidrs = [], artifacts = {}, machines = {} } = args;
  if (parts === "balancer") {
    const place = { vpcId: "vpc-0123456789abcdef0", subnetIds: ["subnet-0123456789abcdef0"] };
    return new etcd.LoadBalancer("lb", { ...place, clientCidrs }, { protect: true });
  }
  const network = new etcd.Network("etcd", { region });
  const { vpcId, subnetIds } = network;
  return new etcd.EtcdNodeGroup("etcd", {
    network,
    authority: new etcd.TlsAuthority("etcd", {}),
    bucket: new etcd.BackupBucket("etcd", { region }),
    balancer: new etcd.LoadBalancer("etcd", { vpcId, subnetIds, clientCidrs }),
    adminCidrs,
    artifacts,
    machines,
    size: 1,
  });
};

const policy = "arn:aws:iam::123456789012:policy/";
const [plainBlock, block, otherBlock] = ["10.1.0.0/24", "10.2.0.0/24", "10.3.0.0/24"];

/** Has every setting that takes an output; lists take one as an entry, or as a whole. */
function buildSettings(wrap: <Value>(value: Value) => Value): Settings {
  return {
    size: 1,
    adminCidrs: wrap(["198.51.100.0/24"]),
    clientCidrs: [plainBlock, wrap(block)],
    endpointNames: [wrap("Etcd.Corp.Example"), "192.0.2.7"],
    hostedZone: wrap("/hostedzone/Z0123"),
    domain: wrap("etcd.corp.example"),
    permissionsBoundary: wrap(`${policy}boundary`),
    machines: { bootScript: wrap("echo one\r\n"), policyArns: [`${policy}a`, wrap(`${policy}b`)] },
    bastion: {
      ...bastionKeys,
      host: wrap("bastion.corp.example"),
      hostKey: wrap(`${bastionKeys.hostKey} root@bastion\n`),
    },
    backup: {
      copyTo: {
        bucketArn: wrap("arn:aws:s3:::locked"),
        kmsKeyArn: wrap(
          "arn:aws:kms:eu-west-1:210987654321:key/1234abcd-12ab-34cd-56ef-1234567890ab",
        ),
      },
    },
    monitoring: { email: wrap("etcd@corp.example"), scrapeCidrs: wrap(["10.9.0.0/24"]) },
  };
}

const literals = buildSettings((value) => value);
const allFrom = (origin: Origin): Settings => buildSettings((value) => from(origin, value));
const { stack, run, succeed, refuse, empty } = await ownStack(literals, { program });

/** Lists a preview's changes, each as its operation and the resource's name. */
function listPlanned(said: string): string[] {
  const rows = said.matchAll(/^ [-+~ ]{2} \S+:\S+ (\S+) (create|update|delete|replace)\b/gm);
  return [...new Set([...rows].map(([, name, operation]) => `${operation} ${name}`))].sort();
}

function listMentioned(said: string, rest: string): string[] {
  const found = said.matchAll(new RegExp(`(?:- |warning: )([\\w.[\\]]+):? ${rest}`, "g"));
  return [...new Set([...found].map(([, path = ""]) => path))].sort();
}

function listDependencies(resource: object): string[] {
  const { dependencies = [] } = resource as { dependencies?: string[] };
  return dependencies.map((urn) => urn.split("::").at(-1) ?? "");
}

const allPaths = [
  "adminCidrs",
  "backup.copyTo.bucketArn",
  "backup.copyTo.kmsKeyArn",
  "bastion.host",
  "bastion.hostKey",
  "clientCidrs",
  "domain",
  "endpointNames",
  "hostedZone",
  "machines.bootScript",
  "machines.policyArns",
  "monitoring.email",
  "monitoring.scrapeCidrs",
  "permissionsBoundary",
];

test("literals that become outputs change nothing, and only ids depend on their source", async () => {
  const { operations, said } = await succeed(allFrom("existing"));
  assert.deepEqual(operations, []);
  assert.doesNotMatch(said, /~ \S+: |not known yet| (updated|created|deleted|replaced)/);
  const dependents = getStateResources(await stack.exportState())
    .filter((each) => listDependencies(each).includes("source"))
    .map(({ type, urn }) => `${type.split(":").at(-1)} ${urn.split("::").at(-1)}`);
  assert.deepEqual(dependents.sort(), [
    "BucketReplicationConfig etcd-backup-copy",
    "Record etcd-names-client-ssl",
    "Record etcd-names-m1",
    "Record etcd-names-server-ssl",
    "Role etcd-backup-copy",
    "Role etcd-m1",
    "RolePolicy etcd-backup-copy",
    "RolePolicyAttachment etcd-m1-123456789012-policy/b",
  ]);
  const replaced = await succeed(allFrom("existing"), { ...preview, env: { SOURCE: "other" } });
  assert.deepEqual(listPlanned(replaced.said), [
    "create etcd-m1-123456789012-policy/b",
    "create source",
    "delete etcd-m1-123456789012-policy/b",
    "delete source",
    "replace etcd-m1-123456789012-policy/b",
    "replace source",
  ]);
});

test(
  "a refusal after a source was replaced says that its dependents may be gone",
  beforeRelease,
  async () => {
    const buildMachines = (arn: string) => ({ policyArns: [from("existing", arn)] });
    await succeed({ machines: buildMachines(`${policy}b`) });
    const { failed, said, operations } = await run(
      { machines: buildMachines("nonsense") },
      { env: { SOURCE: "other" } },
    );
    const deleted = operations.filter(({ kind }) => kind === "delete").map(({ name }) => name);
    assert.ok(failed && deleted.includes("etcd-m1-123456789012-policy/b"), said);
    assert.match(
      said,
      /\(1 problem\); the component has changed nothing\. But if this run has replaced the source of machines\.policyArns, Pulumi may have deleted what depends on it/,
    );
    assert.doesNotMatch(said, /nothing was changed/);
    const mended = await succeed(
      { machines: buildMachines(`${policy}b`) },
      { env: { SOURCE: "other" } },
    );
    const created = mended.operations
      .filter(({ kind }) => kind === "create")
      .map(({ name }) => name);
    assert.ok(created.includes("etcd-m1-123456789012-policy/b"), mended.said);
  },
);

test("a preview of a running cluster assumes the recorded values, and warns", async () => {
  const { said } = await succeed(allFrom("new"), preview);
  assert.deepEqual(listPlanned(said), ["create new"]);
  assert.deepEqual(listMentioned(said, "is not known yet, so this preview assumes"), allPaths);
});

test(
  "a saved plan keeps a list's known entries, and fits only the assumed value",
  beforeRelease,
  async () => {
    const plan = join(stack.folder, "plan.json");
    const env = { PULUMI_EXPERIMENTAL: "true" };
    const settings = { clientCidrs: ["10.4.0.0/24", from("new", otherBlock)] };
    const { said } = await succeed(settings, { ...preview, args: ["--save-plan", plan], env });
    assert.deepEqual(listPlanned(said), [
      "create etcd-firewall-balancer-from-10-4-0-0-24",
      "create etcd-firewall-members-from-10-4-0-0-24",
      "create new",
      "delete etcd-firewall-balancer-from-10-1-0-0-24",
      "delete etcd-firewall-members-from-10-1-0-0-24",
      "update etcd-applied",
    ]);
    const update = await run(settings, { args: ["--plan", plan], env });
    assert.match(update.said, /from-10-3-0-0-24.* is not allowed by the plan/);
    assert.deepEqual(
      update.operations.filter(({ kind }) => kind === "delete"),
      [],
    );
  },
);

test("a first run's saved plan allows any value of an unknown text", beforeRelease, async () => {
  const plan = join(stack.folder, "first.json");
  const env = { PULUMI_EXPERIMENTAL: "true" };
  const settings = { hostedZone: from("new", "Z0123"), domain: from("new", "etcd.corp.example") };
  empty();
  await succeed(settings, { ...preview, args: ["--save-plan", plan], env });
  await succeed(settings, { args: ["--plan", plan], env });
});

test("the renewal job with an unknown block deletes nothing", async () => {
  const args = listJobTargets().flatMap((target) => ["--target", target]);
  const settings = { clientCidrs: [plainBlock, from("new", block)] };
  const message = /- clientCidrs: it comes from a resource that has failed or was left out/;
  await refuse(message, settings, { args });
  const env = { ETCD_CLUSTER_RENEW_ONLY: "1" };
  await refuse(message, settings, { command: ["up", "--yes"], args, env });
});

test("the renewal job notices a change behind an output", beforeRelease, async () => {
  const settings = { clientCidrs: [plainBlock, from("existing", otherBlock)] };
  const env = { ETCD_CLUSTER_RENEW_ONLY: "1" };
  await refuse(/~ clientCidrs: adds 10.3.0.0\/24; drops 10.2.0.0\/24\n/, settings, { env });
});

test("an unknown value that was never recorded stays unknown", beforeRelease, async () => {
  const settings = { endpointNames: ["Etcd.Corp.Example", "192.0.2.7", from("new", "b.example")] };
  const { said } = await succeed(settings, preview);
  assert.match(said, /~ endpointNames: adds \(not known yet\)\n/);
  assert.ok(listPlanned(said).includes("replace etcd-tls-m1-server"), said);
  empty();
  const first = await succeed(allFrom("new"), { ...preview, args: ["--diff"] });
  assert.deepEqual(listMentioned(first.said, "is not known yet, so this preview cannot"), allPaths);
  assert.doesNotMatch(first.said, /\(an output\)/);
  assert.match(first.said, /members-from-10-1-0-0-24/);
});

test("an unknown host key hides no warning about access control", beforeRelease, async () => {
  const users = { app: [{ prefix: "/app/", access: "read" as const }] };
  empty();
  const { said } = await succeed({ ...allFrom("new"), accessControl: { users } }, preview);
  const diagnostics = said.split("Diagnostics:").at(-1);
  assert.equal(diagnostics?.match(/accessControl.users has no effect/g)?.length, 1, said);
});

test("a secret is refused, and not shown", async () => {
  const { failed, said, operations } = await run({ clientCidrs: [from("secret", otherBlock)] });
  assert.match(said, /- clientCidrs: it is a secret, .*\n.*`pulumi\.unsecret`/);
  assert.deepEqual([failed, operations, /10.3.0.0/.test(said)], [true, [], false]);
});

test("an output without a value is refused, and so is the hosted zone `none`", async () => {
  const missing = from<never>("existing", undefined as never);
  const message =
    /- adminCidrs\[0\]: this output has no value[^]*- clientCidrs: this output has no/;
  await refuse(message, { adminCidrs: [missing], clientCidrs: missing });
  await refuse(/- hostedZone is "none": an output must/, { hostedZone: from("existing", "None") });
});

test("an output gets the checks of a plain value, with one message", beforeRelease, async () => {
  const clientCidrs = [block, from("existing", "10.2.0.0/16")];
  const { failed, said, operations } = await run({ clientCidrs });
  assert.equal(said.match(/clientCidrs\[1\] is "10.2.0.0\/16": it overlaps/g)?.length, 1, said);
  assert.doesNotMatch(said, /error serializing/);
  assert.deepEqual([failed, operations], [true, []]);
});

test("an output that depends on the cluster is named", async () => {
  const message = /- domain: this output never resolves\. Most likely it depends on this component/;
  await refuse(message, { domain: from("cluster", "etcd.corp.example") });
});

test(
  "a standalone load balancer records its blocks, and its rules are not protected",
  beforeRelease,
  async () => {
    const env = { PARTS: "balancer" };
    const listRules = async (clientCidrs: string[]) =>
      (await succeed({ clientCidrs }, { env })).operations
        .filter(({ type }) => type.endsWith("IngressRule"))
        .map(({ kind, name }) => `${kind} ${name}`);
    empty();
    assert.deepEqual(await listRules(from("existing", [block])), [`create lb-from-${block}`]);
    const unknown = { clientCidrs: from("new", [otherBlock]) };
    assert.deepEqual(listPlanned((await succeed(unknown, { ...preview, env })).said), [
      "create new",
    ]);
    const args = ["--exclude", "**::new"];
    await refuse(/- clientCidrs: it comes from a resource that/, unknown, { env, args });
    assert.deepEqual(await listRules(unknown.clientCidrs), [
      `create lb-from-${otherBlock}`,
      `delete lb-from-${block}`,
    ]);
  },
);

test(
  "a node group takes outputs, and its machines wait for their rules and policies",
  beforeRelease,
  async () => {
    const env = { PARTS: "all" };
    empty();
    const inUse = await run({ clientCidrs: from("existing", [block]) }, { ...preview, env });
    assert.match(inUse.said, /- balancer: it has targets or clientCidrs of its own/);
    await succeed({ ...allFrom("new"), clientCidrs: [] }, { env });
    const resources = getStateResources(await stack.exportState());
    for (const [type, machine] of [
      [":Group", "m1"],
      [":Instance", "bastion"],
    ] as const) {
      const names = resources.filter((each) => each.type.endsWith(type)).flatMap(listDependencies);
      assert.deepEqual(
        names.filter((name) => /-from-198|policy\/b$/.test(name)).sort(),
        [
          `etcd-${machine}-123456789012-policy/b`,
          "etcd-firewall-bastion-from-198-51-100-0-24",
        ].sort(),
      );
    }
  },
);
