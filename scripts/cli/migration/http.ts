/** Reads the plain HTTP paths of etcd's client port, such as /metrics. */

import { once } from "node:events";
import { get as plain, type IncomingMessage } from "node:http";
import { get as secure } from "node:https";
import { text } from "node:stream/consumers";
import type { EtcdConnectionConfig } from "./failoverClient.ts";
import { buildTlsOptions } from "./trust.ts";

/** Returns the response of the first endpoint that answers; undefined if all refuse or hang up. */
export async function httpGetFromEtcd(
  { endpoints, credentials }: EtcdConnectionConfig,
  path: string,
  timeoutMs = 5000,
): Promise<{ readonly status: number; readonly body: string } | "timedOut" | undefined> {
  let silence: "timedOut" | undefined;
  const tls = credentials && buildTlsOptions(credentials);
  for (const endpoint of endpoints) {
    const get = endpoint.startsWith("https:") ? secure : plain;
    try {
      const request = get(endpoint + path, { ...tls, agent: false, timeout: timeoutMs });
      request
        .on("error", () => undefined)
        .on("timeout", () => {
          silence = "timedOut";
          request.destroy();
        });
      const [answer] = (await once(request, "response")) as [IncomingMessage];
      return { status: answer.statusCode ?? 0, body: await text(answer) };
    } catch {
      // Try the next endpoint.
    }
  }
  return silence;
}
