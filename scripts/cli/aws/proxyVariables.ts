/** Reads the shell's proxy variables as the AWS CLI does. */

/** A proxy cannot reach this machine's loopback addresses, where the tunnels and the lab are. */
export const isLoopbackHost = (host: string): boolean =>
  /^(localhost|127(\.\d+){3}|\[?::1\]?)$/i.test(host);

/** The lower-case name wins, even if its value is empty. */
const readProxyVariable = (env: NodeJS.ProcessEnv, name: string): string =>
  (env[name] ?? env[name.toUpperCase()] ?? "").trim();

export const hasProxyVariables = (env: NodeJS.ProcessEnv): boolean =>
  ["https_proxy", "http_proxy", "grpc_proxy"].some((name) => env[name] || env[name.toUpperCase()]);

export interface ProxyDestination {
  readonly scheme: "http" | "https";
  readonly host: string;
  readonly port: number;
}

/** Returns undefined for a direct connection. */
export function chooseProxy(
  { scheme, host, port }: ProxyDestination,
  env: NodeJS.ProcessEnv,
): URL | undefined {
  const value = readProxyVariable(env, `${scheme}_proxy`);
  const exceptions = readProxyVariable(env, "no_proxy").toLowerCase();
  const isExcepted = exceptions
    .split(",")
    .map((entry) => entry.trim().replace(/^\.*/, "."))
    .some((suffix) => `.${host}`.endsWith(suffix) || `.${host}:${port}`.endsWith(suffix));
  if (value === "" || exceptions === "*" || isExcepted || isLoopbackHost(host)) return undefined;
  const url = value.includes("://") ? value : `http://${value}`;
  if (/^https?:/i.test(url) && URL.canParse(url)) return new URL(url);
  // The message omits the value, which may hold a password.
  throw new Error(
    `${scheme}_proxy is not an http:// or https:// address: correct it, or add ${host} to no_proxy`,
  );
}

/** The variables that keep another program from sending its connections to localhost to a proxy. */
export function exemptLocalhostFromProxy(env: NodeJS.ProcessEnv): Record<string, string> {
  if (!hasProxyVariables(env)) return {};
  // gRPC reads no_grpc_proxy instead of no_proxy, if that is set.
  const names = ["no_proxy", "NO_PROXY", ...(env["no_grpc_proxy"] ? ["no_grpc_proxy"] : [])];
  return Object.fromEntries(
    names.map((name) => {
      const hosts = env[name] ?? readProxyVariable(env, "no_proxy");
      return [name, hosts === "*" ? hosts : [hosts, "localhost"].filter(Boolean).join()];
    }),
  );
}
