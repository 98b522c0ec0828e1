/** Connects to an external etcd with etcdctl's environment variables, and explains failures. */

import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { describeFailures } from "../../../components/contract/util/retry.ts";
import { decodePem } from "../terminal/decodeText.ts";
import { UsageError } from "../terminal/errors.ts";
import {
  FailoverEtcdClient,
  endpointByError,
  isPermissionError,
  errorMatches,
  type EtcdConnectionConfig,
} from "./failoverClient.ts";

type EnvVariables = Readonly<Record<string, string | undefined>>;

const etcdctlTlsEnvNames = ["ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY"];

const skipVerifyEnvName = "ETCDCTL_INSECURE_SKIP_TLS_VERIFY";

/** Reads a variable as etcdctl reads a boolean flag; undefined if it is not set. */
function readBooleanFromEnv(environment: EnvVariables, name: string): boolean | undefined {
  const value = environment[name] ?? "";
  if (value === "") return undefined;
  if (/^(1|t|T|true|True|TRUE)$/.test(value)) return true;
  if (/^(0|f|F|false|False|FALSE)$/.test(value)) return false;
  throw new UsageError(`${name} is ${JSON.stringify(value)}: expected true or false`);
}

/** Whether an argument is meant as endpoints, not as a file. */
export function looksLikeEndpoints(text: string): boolean {
  return /^[a-z][a-z0-9]*:\/\/|^[^/]+:\d+(,|$)/i.test(text);
}

/** Parses the external etcd's endpoints, and reads its credentials from the ETCDCTL_ variables. */
export function parseConnectionConfig(
  urls: string,
  environment: EnvVariables,
): EtcdConnectionConfig {
  const skipsVerification = readBooleanFromEnv(environment, skipVerifyEnvName) === true;
  const hasTls =
    skipsVerification ||
    readBooleanFromEnv(environment, "ETCDCTL_INSECURE_TRANSPORT") === false ||
    etcdctlTlsEnvNames.some((name) => (environment[name] ?? "") !== "");
  const endpoints = urls
    .split(",")
    .map((url) => url.trim().replace(/\/$/, ""))
    .map((url) => (/^[^/]+:\d+$/.test(url) ? `${hasTls ? "https" : "http"}://${url}` : url));
  const schemes = new Set(endpoints.map((url) => /^(https?):\/\/[^\s/@]+$/.exec(url)?.[1]));
  const [scheme] = schemes;
  if (schemes.size !== 1 || scheme === undefined) {
    const expected =
      "expected https://HOST:2379 or http://HOST:2379, or several of one cluster with commas in between";
    throw new UsageError(
      urls.includes("@")
        ? `${expected}; a user and a password go into ETCDCTL_USER and ETCDCTL_PASSWORD`
        : `${urls}: ${expected}`,
    );
  }
  return {
    endpoints: endpoints.map((url) => (/:\d+$/.test(url) ? url : `${url}:2379`)),
    ...(scheme === "https"
      ? { credentials: { ...readTlsFromEnv(environment), skipsVerification } }
      : {}),
    ...readLoginFromEnv(environment),
  };
}

/** No message has the variable's value: the user may have put the private key itself there. */
function readPemFile(variable: string, path: string): Buffer {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    throw new UsageError(`${variable} does not name a file that can be read (${code})`);
  }
  return Buffer.from(decodePem(bytes, `the file of ${variable}`));
}

function readTlsFromEnv(
  environment: EnvVariables,
): NonNullable<EtcdConnectionConfig["credentials"]> {
  const [ca, cert, key] = etcdctlTlsEnvNames.map((name) => {
    const path = environment[name] ?? "";
    return path === "" ? undefined : readPemFile(name, path);
  });
  // etcd3's type requires a CA, but undefined works and selects the system's trust store.
  const rootCertificate = ca as Buffer;
  if (cert === undefined && key === undefined) return { rootCertificate };
  if (cert === undefined || key === undefined) {
    throw new UsageError("ETCDCTL_CERT and ETCDCTL_KEY belong together: set both, or neither");
  }
  try {
    createSecureContext({ cert, key });
  } catch (error) {
    throw new UsageError(
      `ETCDCTL_CERT and ETCDCTL_KEY are not a certificate and its key, in PEM (${errorMessage(error)})`,
    );
  }
  return { rootCertificate, certChain: cert, privateKey: key };
}

function readLoginFromEnv(environment: EnvVariables): Pick<EtcdConnectionConfig, "auth"> {
  const { ETCDCTL_USER: user = "", ETCDCTL_PASSWORD: password = "" } = environment;
  const [username = "", ...rest] = password === "" ? user.split(":") : [user, password];
  return username === "" ? {} : { auth: { username, password: rest.join(":") } };
}

/**
 * Error patterns of etcd, gRPC and OpenSSL, each with advice for the user. The first match wins.
 */
const connectionErrorHints: readonly (readonly [RegExp, string])[] = [
  [
    /authentication failed|password was given for no password user/,
    "it refuses this user or password: check ETCDCTL_USER and ETCDCTL_PASSWORD",
  ],
  [
    /altnames|ALTNAME/,
    "its certificate is for another name: use a name or an address that the certificate has",
  ],
  [/certificate has expired/, "its certificate has expired: renew that"],
  [
    /self.signed|unable to (verify|get)|certificate signature failure/,
    "its certificate is not trusted: set ETCDCTL_CACERT to the file of its authority",
  ],
  [
    /certificate required|bad certificate|unknown ca|certificate expired/,
    "it wants a client certificate that it trusts: set ETCDCTL_CERT and ETCDCTL_KEY",
  ],
  [/ECONNREFUSED/, "nothing listens there: check the address and the port"],
  [/Name resolution failed|ENOTFOUND/, "its name is not known: check it, or use its address"],
  [
    /Deadline exceeded|ETIMEDOUT|UNREACH/,
    "it does not answer: this machine has to reach it, if need be through `ssh -L`",
  ],
  [/no leader/, "it has no leader: give it a quorum, or move its member/snap/db"],
];

const findConnectionHint = (error: unknown): string | undefined =>
  connectionErrorHints.find(([message]) => errorMatches(error, message))?.[1];

/** The first line of an error, without gRPC's status code. */
const formatEtcdReason = (error: unknown): string =>
  errorMessage(error).replace(/^\d+ [A-Z_]+: |\n.*/gs, "");

function explainUnreachableEndpoint(endpoint: string, error: unknown): string {
  const cause = findConnectionHint(error);
  const other = endpoint.startsWith("https:")
    ? "check ETCDCTL_CERT and ETCDCTL_KEY, or use http:// if it has no TLS"
    : "use https:// if it has TLS";
  const reason = formatEtcdReason(error);
  return cause === undefined
    ? `${endpoint}: it does not answer as etcd does (${reason}): ${other}`
    : `${endpoint}: ${cause} (${reason})`;
}

/** Adds the endpoint and advice to an etcd or gRPC error. Other errors are returned unchanged. */
export function explainEtcdError(error: unknown, other: EtcdConnectionConfig | undefined): unknown {
  if (!endpointByError.has(error as object)) return error;
  const message = describeFailures(error, (each) => {
    const endpoint = endpointByError.get(each as object) ?? "";
    const reason = formatEtcdReason(each);
    const cause = isPermissionError(each)
      ? "its user has lost the role root"
      : findConnectionHint(each);
    if (other?.endpoints.includes(endpoint) !== true)
      return `a request to the cluster failed (${reason}): see \`etcd-cluster status\``;
    return cause === undefined
      ? `${endpoint}: a request failed (${reason}): see that etcd's log`
      : `${endpoint}: ${cause} (${reason})`;
  });
  return new Error(message, { cause: error });
}

/**
 * Connects, and throws at once if no endpoint answers or they belong to several clusters. Logs each
 * endpoint that does not answer.
 */
export async function connectToExternalEtcd(
  access: EtcdConnectionConfig,
  signal: AbortSignal,
  log: (text: string) => void,
): Promise<FailoverEtcdClient> {
  const etcd = new FailoverEtcdClient(access, signal);
  const answers = await etcd.askEach(async (client) => client.maintenance.status());
  const { auth, ...anonymous } = access;
  const errors = answers.map((each): unknown =>
    each.status === "rejected" ? each.reason : undefined,
  );
  if (
    auth !== undefined &&
    errors.some((error) => errorMatches(error, /authentication is not enabled/))
  ) {
    etcd.close();
    log("ETCDCTL_USER is not used: the other etcd has access control off");
    return connectToExternalEtcd(anonymous, signal, log);
  }
  if (access.credentials?.skipsVerification === true)
    log(`the other etcd's certificate is not checked: ${skipVerifyEnvName}`);
  const failures = access.endpoints.flatMap((endpoint, at) =>
    // Permission errors are left to the pre-migration checks, which list all problems together.
    errors[at] === undefined || isPermissionError(errors[at])
      ? []
      : [explainUnreachableEndpoint(endpoint, errors[at])],
  );
  const ids = new Set(
    answers.flatMap((each) => (each.status === "fulfilled" ? [each.value.header.cluster_id] : [])),
  );
  if (failures.length < answers.length && ids.size <= 1) {
    for (const failure of failures) log(failure);
    return etcd;
  }
  etcd.close();
  throw new Error(
    ids.size > 1
      ? `${access.endpoints.join()} are members of ${ids.size} clusters: name those of one`
      : failures.join("\n"),
  );
}
