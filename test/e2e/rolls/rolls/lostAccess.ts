/** Changes that take access away, as plain etcdctl and curl on the bastion see them. */

import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { writeTlsFiles } from "../../../support/etcd/tlsFlags.ts";
import { eventually, until } from "../../../support/poll.ts";
import { etcdctl, memberNow } from "../../faults/harness/machine.ts";
import type { LabMachine } from "../../lab/cluster/shared.ts";
import { control, inside, must } from "../../lab/support.ts";
import { withFrozenMember } from "../harness/freeze.ts";
import type { PulumiUp } from "../harness/pulumiUp.ts";
import { bringTo, rolls } from "../harness/roll.ts";
import type { RollStack, Settings } from "../harness/stack.ts";
import { traces } from "./trace.ts";

const boundSeconds = 90;
const [key, lock] = ["rolls/ticks", "rolls/lock"];
const permissions = [{ prefix: "rolls/", access: "readwrite" }];
// `load` is left from the roll before this one, and removing it would be refused.
const users = {
  load: permissions,
  kept: permissions,
  leaked: permissions,
  narrowed: permissions,
  poor: [],
};
const [accessKey, gatewayKey] = ["etcd-cluster:accessControl", "etcd-cluster:grpcGateway"];

type Credentials = Record<"certificate" | "key" | "username" | "password", string>;

/** Starts watches of a user on each path, and a watch and a lock of the user `kept`. */
async function startClients({ cluster }: RollStack, user: string, children: ChildProcess[]) {
  const { stdout } = await must("pulumi", ["stack", "output", "--json", "--show-secrets"], {
    env: cluster.environment,
  });
  const outputs = JSON.parse(stdout) as Record<
    "userCertificates" | "gatewayConnections",
    Record<string, Credentials>
  > & { loadBalancerEndpoint: string };
  const machines = (await control("GET", "machines")) as LabMachine[];
  const { leaderPid, rootFolder } =
    machines.find(({ publicAddress }) => publicAddress) ?? assert.fail();
  copyFileSync(
    join(await ensureDefaultEtcd(), "etcdctl"),
    join(rootFolder, `root/etcdctl-${user}`),
  );
  const installFiles = (name: string, pair: Credentials = assert.fail(name)): string[] => {
    writeTlsFiles(join(rootFolder, "root", name), pair, cluster.tls.ca);
    return [
      "--cacert",
      `/root/${name}/ca.crt`,
      "--cert",
      `/root/${name}/own.crt`,
      "--key",
      `/root/${name}/own.key`,
    ];
  };
  const start = (argv: string[]) => {
    const child = spawn(
      "nsenter",
      [`--target=${leaderPid}`, "--net", "--mount", "--root", ...argv],
      { env: { PATH: "/usr/bin" }, stdio: ["ignore", "pipe", "ignore"] },
    );
    children.push(child);
    const seen = { text: "", at: 0 };
    child.stdout.on("data", (bytes) =>
      Object.assign(seen, { text: seen.text + String(bytes), at: Date.now() }),
    );
    return seen;
  };
  const [direct, balancer] = [
    `https://${cluster.addressOf("m2")}:2379`,
    outputs.loadBalancerEndpoint,
  ];
  const [own = [], kept = []] = [user, "kept"].map((name) => [
    `/root/etcdctl-${user}`,
    ...installFiles(name, outputs.userCertificates[name]),
  ]);
  const login = outputs.gatewayConnections[user] ?? assert.fail();
  const curl = ["curl", "-sN", ...installFiles("gateway", login)];
  const input = JSON.stringify({ name: login.username, password: login.password });
  // While access control is off, there is no token.
  const answer = await inside(leaderPid, [...curl, `${direct}/v3/auth/authenticate`, "-d@-"], {
    input,
  });
  const { token = "" } = JSON.parse(answer.stdout) as { token?: string };
  const request = [
    "-H",
    `Authorization:${token}`,
    "-d",
    JSON.stringify({ create_request: { key: btoa(key) } }),
  ];
  return {
    watches: {
      direct: start([...own, `--endpoints=${direct}`, "watch", key]),
      balancer: start([...own, `--endpoints=${balancer}`, "watch", key]),
      gateway: start([...curl, ...request, `${direct}/v3/watch`]),
      "gateway through the balancer": start([...curl, ...request, `${balancer}/v3/watch`]),
    },
    keptWatch: start([...kept, `--endpoints=${balancer}`, "watch", key]),
    keptLock: start([...kept, `--endpoints=${balancer}`, "lock", "--ttl=10", `${lock}-${user}`]),
  };
}

/** Makes a change that takes a user's access away, while a key is written twice a second. */
async function checkWatchesEnd(
  context: TestContext,
  user: string,
  change: Settings,
  runUp: () => Promise<{ output: string }>,
): Promise<void> {
  const stack = await rolls.lab();
  const writer = await memberNow(stack.cluster, "m1");
  const [children, ending] = [[] as ChildProcess[], new AbortController()];
  let ticks = 0;
  const ticking = (async () => {
    while (!ending.signal.aborted) {
      await etcdctl(writer, "put", key, String((ticks += 1)));
      await sleep(500);
    }
  })();
  try {
    const { watches, keptWatch, keptLock } = await startClients(stack, user, children);
    await eventually(() => {
      for (const { text } of [...Object.values(watches), keptWatch])
        assert.match(text, /PUT|"events"/);
      assert.match(keptLock.text, /^rolls\/lock/);
      return Promise.resolve();
    });
    stack.set(change);
    assert.match((await runUp()).output, /all clients have to reconnect/);
    const changedAt = await stack.cluster.bucketView().writtenAt(bucketKeys.wanted("m1"));
    // A lock whose holder was cut off at the bound has expired by then.
    await sleep(Math.max(0, changedAt + 1000 * (boundSeconds + 15) - Date.now()));
    ending.abort();
    await ticking;
    for (const [path, { at }] of Object.entries(watches)) {
      const said = `${user}, ${path}: the last event came ${Math.round((at - changedAt) / 1000)} s after the change`;
      context.diagnostic(said);
      assert.ok(at - changedAt > -5000 && at - changedAt <= 1000 * boundSeconds, said);
    }
    await until(
      "the permitted watch has the last event",
      () => keptWatch.text.endsWith(`\n${ticks}\n`),
      30,
    );
    const values = keptWatch.text.match(/^\d+$/gm)?.map(Number) ?? [];
    assert.deepEqual(
      values,
      values.map((_, at) => ticks - values.length + 1 + at),
    );
    const held = keptLock.text.trim();
    assert.equal((await etcdctl(writer, "get", held, "--keys-only")).trim(), held);
    context.diagnostic(`the permitted client has all ${values.length} events, and its lock`);
  } finally {
    ending.abort();
    for (const child of children) child.kill("SIGKILL");
  }
}

export function addLostAccessRoll(): void {
  rolls.step("lost-access", async (context) => {
    const stack = await rolls.lab();
    await bringTo(stack, { [gatewayKey]: true, [accessKey]: { enabled: false, users } });
    await stack.leadBy("m1");
    const listEtcds = async () => Object.values(await traces(stack)).map(({ etcd }) => etcd);
    const before = await listEtcds();
    await checkWatchesEnd(context, "poor", { [accessKey]: { enabled: true, users } }, () =>
      stack.apply(),
    );
    const changes = {
      narrowed: { [accessKey]: { enabled: true, users: { ...users, narrowed: [] } } },
      leaked: { "etcd-cluster:revokedClientKeys": { leaked: 1 } },
    };
    for (const [user, change] of Object.entries(changes)) {
      let running: PulumiUp | undefined;
      await withFrozenMember(await memberNow(stack.cluster, "m3"), async () => {
        // The load balancer has to notice first, or it would send a new client to m3.
        await sleep(30_000);
        await checkWatchesEnd(context, user, change, async () => {
          running = stack.start();
          await running.until("the new desired state", 300, (steps) =>
            steps.some(
              ({ name, when, op }) =>
                name === "etcd-m1-wanted" && when === "ends" && op === "update",
            ),
          );
          return running;
        });
      });
      // The run has failed at m3, or has waited for it.
      if ((await running?.end())?.code !== 0) await stack.apply();
    }
    assert.deepEqual((await listEtcds()).slice(0, 2), before.slice(0, 2));
    context.diagnostic(await stack.cluster.runCli("events"));
    await bringTo(stack, { [accessKey]: { enabled: false, users } });
    await stack.cluster.verify();
  });
}
