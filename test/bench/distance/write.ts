/**
 * Writes through the tunnel of `etcd-cluster connect`. Usage: write.ts kubernetes | ticks SECONDS |
 * leased PREFIX KEYS LEASES
 */

import { setTimeout as sleep } from "node:timers/promises";
import { Etcd3 } from "etcd3";
import pMap from "p-map";
import { parseConnectionConfig } from "../../../scripts/cli/migration/externalEtcd.ts";
import { etcdCallsAtOnce } from "../../../scripts/cli/migration/failoverClient.ts";
import { fillLikeKubernetes } from "../../support/etcd/moveEnds.ts";

const urls = process.env["ETCDCTL_ENDPOINTS"] ?? "";
const { endpoints, credentials } = parseConnectionConfig(urls, process.env);
const client = new Etcd3({ hosts: [...endpoints], ...(credentials && { credentials }) });
const [kind, ...words] = process.argv.slice(2);
const countTo = (length = ""): number[] => Array.from({ length: Number(length) }, (_, at) => at);

if (kind === "kubernetes") await fillLikeKubernetes({ client }, 1);
else if (kind === "ticks") {
  for (const second of countTo(words[0]))
    await Promise.all([client.put("/tick").value(`${second} ${Date.now()}`).exec(), sleep(1000)]);
} else {
  const [prefix = "", keys, leaseCount] = words;
  const leases = await pMap(
    countTo(leaseCount),
    async () => client.leaseClient.leaseGrant({ TTL: 3600 }),
    { concurrency: etcdCallsAtOnce },
  );
  await pMap(
    countTo(keys),
    async (at) =>
      client.kv.put({
        key: Buffer.from(`${prefix}${at}/owner`),
        lease: leases[at % leases.length]?.ID ?? "0",
      }),
    { concurrency: etcdCallsAtOnce },
  );
}
client.close();
