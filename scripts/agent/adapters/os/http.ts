/** Plain HTTP without `fetch`, whose WebAssembly parser would stay in the agent's memory. */

import { request, type IncomingMessage, type RequestOptions } from "node:http";

/** The caller must read the response's body. `signal` also ends that reading. */
export async function sendHttpRequest(
  url: string,
  options: RequestOptions & { readonly signal: AbortSignal },
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request(url, { agent: false, ...options }, resolve)
      .on("error", (error) => {
        // An abort's own message does not say that it was a timeout.
        reject(error.cause instanceof Error ? error.cause : error);
      })
      .end();
  });
}
