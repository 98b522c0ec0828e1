/** Sends AWS calls through the shell's proxy, which the SDK does not do by itself. */

import { once } from "node:events";
import { Agent as HttpAgent, type ClientRequest } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import type { Socket } from "node:net";
import { checkServerIdentity } from "node:tls";
import { Agent, type AgentConnectOpts } from "agent-base";
import { HttpProxyAgent } from "http-proxy-agent";
import { HttpsProxyAgent } from "https-proxy-agent";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { chooseProxy, hasProxyVariables, type ProxyDestination } from "./proxyVariables.ts";

/** The SDK's timeouts do not close the socket to a silent proxy, so the process would never exit. */
const tunnelTimeoutMs = 15_000;

async function openProxyTunnel(
  proxy: URL,
  request: ClientRequest,
  options: AgentConnectOpts,
): Promise<Socket> {
  const timeout = new AbortController();
  const timer = setTimeout(() => {
    timeout.abort();
  }, tunnelTimeoutMs);
  let status = 0;
  request.once("proxyConnect", ({ statusCode }: { statusCode: number }) => (status = statusCode));
  try {
    const agent = new HttpsProxyAgent(proxy, { keepAlive: true, signal: timeout.signal });
    const socket = await agent.connect(request, {
      ...options,
      secureEndpoint: true,
      // For an endpoint that is an IP address, the library would expect the proxy's name.
      checkServerIdentity: (_, certificate) => checkServerIdentity(options.host ?? "", certificate),
    });
    if (status !== 200) throw new Error(`status ${status}`);
    // Since 24.24, Node drops a new socket on which bytes are waiting, even the server's handshake.
    await once(socket, "secureConnect");
    return socket;
  } catch (error) {
    // Once the tunnel is open, an error is the endpoint's, such as one about its certificate.
    if (status === 200 && !timeout.signal.aborted) throw error;
    const reason = timeout.signal.aborted ? "no answer in time" : errorMessage(error);
    const message = `the proxy ${proxy.host} does not connect to ${options.host ?? ""} (${reason}): check https_proxy, or add that host to no_proxy`;
    // The SDK retries an error of this name. A status of 4xx is a refusal, which would be repeated.
    const name = status >= 400 && status < 500 ? "Error" : "TimeoutError";
    throw Object.assign(new Error(message, { cause: error }), { name });
  } finally {
    clearTimeout(timer);
  }
}

/** Decides for each connection, because `no_proxy` may name only some of AWS's hosts. */
class ShellProxyAgent extends Agent {
  readonly #scheme: ProxyDestination["scheme"];
  readonly #direct: HttpAgent;

  constructor(scheme: ProxyDestination["scheme"]) {
    super({ keepAlive: true });
    this.#scheme = scheme;
    // Otherwise agent-base guesses the scheme from the call stack.
    this.isSecureEndpoint = (): boolean => scheme === "https";
    this.#direct = new (scheme === "https" ? HttpsAgent : HttpAgent)({ keepAlive: true });
  }

  override async connect(
    request: ClientRequest,
    options: AgentConnectOpts,
  ): Promise<Socket | HttpAgent> {
    const { host = "", port } = options;
    const proxy = chooseProxy({ scheme: this.#scheme, host, port }, process.env);
    if (proxy === undefined) return this.#direct;
    return options.secureEndpoint
      ? openProxyTunnel(proxy, request, options)
      : new HttpProxyAgent(proxy);
  }
}

export interface ProxyAgents {
  readonly httpAgent?: HttpAgent;
  readonly httpsAgent?: HttpAgent;
}

const proxyAgents = {
  httpAgent: new ShellProxyAgent("http"),
  httpsAgent: new ShellProxyAgent("https"),
};

/** The options for an AWS client's `requestHandler`; none in a shell without a proxy. */
export const getProxyAgents = (): ProxyAgents =>
  hasProxyVariables(process.env) ? proxyAgents : {};
