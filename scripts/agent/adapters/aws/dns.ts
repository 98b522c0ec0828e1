/** Resolves AWS's host names so that a failure names DNS. The SDK would report only a timeout. */

import { lookup } from "node:dns";
import type { LookupFunction } from "node:net";

let lastFailure: string | undefined;

/** Why this process's last lookup has failed; undefined if it succeeded. */
export const getDnsFailure = (): string | undefined => lastFailure;

/** @param timeoutMs must end before the connection's own timeout */
export function createDnsLookup(timeoutMs: number): LookupFunction {
  return (host, options, callback) => {
    let hasFailed = false;
    const fail = (code: string): void => {
      if (hasFailed) return;
      hasFailed = true;
      lastFailure = `DNS does not resolve ${host} (${code})`;
      callback(Object.assign(new Error(lastFailure), { code }), "");
    };
    const timer = setTimeout(fail, timeoutMs, "ETIMEDOUT");
    lookup(host, options, (error, address, family) => {
      clearTimeout(timer);
      if (error !== null) {
        fail(error.code ?? "ENOTFOUND");
      } else if (!hasFailed) {
        lastFailure = undefined;
        callback(null, address, family);
      }
    });
  };
}
