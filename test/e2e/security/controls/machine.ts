/** Controls for a member's machine: the settings of the running etcd, and files. */

import type { Control, Findings } from "./control.ts";
import type { MachineFacts } from "./machineFacts.ts";
import { processControls } from "./processes.ts";

type Facts = MachineFacts;

const withSetting =
  (name: string, value: string) =>
  (facts: Facts): Facts => ({ ...facts, etcd: { ...facts.etcd, [name]: value } });
const withMode =
  (path: string, mode: string) =>
  (facts: Facts): Facts => ({ ...facts, modes: { ...facts.modes, [path]: mode } });

/** A check that etcd's variables have exactly these values; undefined means unset. */
function checkEtcdSettings(wanted: Readonly<Record<string, string | undefined>>) {
  return ({ etcd }: Facts): Findings =>
    Object.entries(wanted)
      .filter(([name, value]) => etcd[name] !== value)
      .map(([name, value]) => `${name} is ${etcd[name] ?? "not set"}, not ${value ?? "left out"}`);
}

/** Matching paths must exist, and have one of these modes and owners. */
function checkFileModes(pattern: RegExp, ...wanted: readonly string[]) {
  return ({ modes: found }: Facts): Findings => {
    const paths = Object.entries(found).filter(([path]) => pattern.test(path));
    return paths.length === 0
      ? [`nothing is at ${pattern.source}`]
      : paths
          .filter(([, mode]) => !wanted.includes(mode))
          .map(([path, mode]) => `${path}: ${mode}`);
  };
}

const data = "/var/lib/etcd/data";
const pki = "/etc/etcd/pki";

/** Section 2 (etcd) of the CIS Kubernetes Benchmark, which kube-bench checks too. */
const cisControls: readonly Control<Facts>[] = [
  {
    id: "etcd-environment-only",
    what: "etcd has no flags and no configuration file, which could override the settings below",
    sources: ["this project"],
    check: (facts) => [
      ...facts.etcdArguments.map((argument) => `etcd has the argument ${argument}`),
      ...checkEtcdSettings({ ETCD_CONFIG_FILE: undefined })(facts),
    ],
    mutants: {
      "a flag": (facts) => ({ ...facts, etcdArguments: ["--auto-tls"] }),
      "a file": withSetting("ETCD_CONFIG_FILE", "/etc/etcd/etcd.yaml"),
    },
  },
  {
    id: "etcd-server-certificate",
    what: "clients are served over TLS with the member's own certificate and key",
    sources: ["CIS 2.1"],
    check: (facts) => [
      ...checkEtcdSettings({
        ETCD_CERT_FILE: `${pki}/server.crt`,
        ETCD_KEY_FILE: `${pki}/server.key`,
      })(facts),
      ...(/^https:\/\/[^,]*(,https:\/\/[^,]*)*$/.test(facts.etcd["ETCD_LISTEN_CLIENT_URLS"] ?? "")
        ? []
        : [`clients may come without TLS: ${facts.etcd["ETCD_LISTEN_CLIENT_URLS"] ?? ""}`]),
    ],
    mutants: {
      "no certificate": withSetting("ETCD_CERT_FILE", ""),
      "another key": withSetting("ETCD_KEY_FILE", `${pki}/peer.key`),
      "a listener without TLS": withSetting(
        "ETCD_LISTEN_CLIENT_URLS",
        "https://10.42.0.5:2379,http://127.0.0.1:2379",
      ),
    },
  },
  {
    id: "etcd-client-authentication",
    what: "a client needs a certificate from the client CA",
    sources: ["CIS 2.2"],
    check: checkEtcdSettings({
      ETCD_CLIENT_CERT_AUTH: "true",
      ETCD_TRUSTED_CA_FILE: `${pki}/client-ca.crt`,
    }),
    mutants: {
      "no certificate needed": withSetting("ETCD_CLIENT_CERT_AUTH", "false"),
      "peers' certificates accepted": withSetting("ETCD_TRUSTED_CA_FILE", `${pki}/peer-ca.crt`),
    },
  },
  {
    id: "etcd-no-auto-tls",
    what: "etcd uses no self-signed certificate for clients",
    sources: ["CIS 2.3"],
    check: checkEtcdSettings({ ETCD_AUTO_TLS: undefined }),
    mutants: { "auto-TLS on": withSetting("ETCD_AUTO_TLS", "true") },
  },
  {
    id: "etcd-peer-certificate",
    what: "peer traffic uses TLS, with each member's own certificate",
    sources: ["CIS 2.4"],
    check: (facts) => [
      ...checkEtcdSettings({
        ETCD_PEER_CERT_FILE: `${pki}/peer.crt`,
        ETCD_PEER_KEY_FILE: `${pki}/peer.key`,
      })(facts),
      ...(/^https:\/\/[^,]*$/.test(facts.etcd["ETCD_LISTEN_PEER_URLS"] ?? "")
        ? []
        : [`members may come without TLS: ${facts.etcd["ETCD_LISTEN_PEER_URLS"] ?? ""}`]),
    ],
    mutants: {
      "no certificate": withSetting("ETCD_PEER_CERT_FILE", ""),
      "a listener without TLS": withSetting("ETCD_LISTEN_PEER_URLS", "http://10.42.0.5:2380"),
    },
  },
  {
    id: "etcd-peer-authentication",
    what: "a peer needs a certificate from the peer CA",
    sources: ["CIS 2.5"],
    check: checkEtcdSettings({
      ETCD_PEER_CLIENT_CERT_AUTH: "true",
      ETCD_PEER_TRUSTED_CA_FILE: `${pki}/peer-ca.crt`,
    }),
    mutants: {
      "no certificate needed": withSetting("ETCD_PEER_CLIENT_CERT_AUTH", "false"),
      "clients' certificates accepted": withSetting(
        "ETCD_PEER_TRUSTED_CA_FILE",
        `${pki}/client-ca.crt`,
      ),
    },
  },
  {
    id: "etcd-revocation",
    what: "both ports check a revocation list, so a revoked CA's certificates are rejected",
    sources: ["this project"],
    check: checkEtcdSettings({
      ETCD_CLIENT_CRL_FILE: `${pki}/revoked.crl`,
      ETCD_PEER_CRL_FILE: `${pki}/revoked.crl`,
    }),
    mutants: {
      "no list on the client port": withSetting("ETCD_CLIENT_CRL_FILE", ""),
      "no list on the peer port": withSetting("ETCD_PEER_CRL_FILE", ""),
    },
  },
  {
    id: "etcd-no-peer-auto-tls",
    what: "etcd uses no self-signed certificate for peers",
    sources: ["CIS 2.6"],
    check: checkEtcdSettings({ ETCD_PEER_AUTO_TLS: undefined }),
    mutants: { "peer auto-TLS on": withSetting("ETCD_PEER_AUTO_TLS", "true") },
  },
  {
    id: "etcd-authorities",
    what: "etcd has dedicated CAs, one for clients and one for peers",
    sources: ["CIS 2.7"],
    check: ({ authorities: { client, peer } }) =>
      /^([0-9A-F]{2}:){31}[0-9A-F]{2}$/.test(client) && client !== peer
        ? []
        : [`clients' authority ${client}, peers' ${peer}`],
    mutants: {
      "one for both": (facts) => ({
        ...facts,
        authorities: { client: facts.authorities.client, peer: facts.authorities.client },
      }),
    },
  },
  {
    id: "etcd-tls-version",
    what: "TLS 1.2 or newer, and only cipher suites with forward secrecy and authenticated encryption",
    sources: ["Trail of Bits 2020 (15)", "this project"],
    check: (facts) => [
      ...checkEtcdSettings({ ETCD_TLS_MIN_VERSION: "TLS1.2", ETCD_TLS_MAX_VERSION: undefined })(
        facts,
      ),
      ...(facts.etcd["ETCD_CIPHER_SUITES"] ?? "all")
        .split(",")
        .filter(
          (suite) =>
            !/^TLS_ECDHE_ECDSA_WITH_(AES_\d+_GCM_SHA\d+|CHACHA20_POLY1305_SHA256)$/.test(suite),
        )
        .map((suite) => `the suite ${suite}`),
    ],
    mutants: {
      "an older version": withSetting("ETCD_TLS_MIN_VERSION", "TLS1.1"),
      "a weak suite": withSetting("ETCD_CIPHER_SUITES", "TLS_RSA_WITH_AES_128_CBC_SHA"),
      "a maximum version": withSetting("ETCD_TLS_MAX_VERSION", "TLS1.2"),
    },
  },
  {
    id: "etcd-no-debugging",
    what: "no profiling over the network, unless `logLevel` is `debug`; no HTTP gateway, unless `grpcGateway` is set",
    sources: ["etcd threat model"],
    check: checkEtcdSettings({
      ETCD_ENABLE_PPROF: undefined,
      ETCD_LOG_LEVEL: "info",
      ETCD_ENABLE_GRPC_GATEWAY: "false",
    }),
    mutants: {
      profiling: withSetting("ETCD_ENABLE_PPROF", "true"),
      "the debug level, at which etcd serves profiles": withSetting("ETCD_LOG_LEVEL", "debug"),
      "the gateway": withSetting("ETCD_ENABLE_GRPC_GATEWAY", "true"),
    },
  },
];

const fileControls: readonly Control<Facts>[] = [
  {
    id: "data-directory",
    what: "only etcd and root can access the data directory and its folders (700 etcd:etcd)",
    sources: ["CIS 1.1.11", "CIS 1.1.12"],
    check: checkFileModes(new RegExp(`^${data}(/member(/(snap|wal))?)?$`), "700 etcd:etcd"),
    mutants: {
      "readable by the group": withMode(data, "750 etcd:etcd"),
      "owned by root": withMode(data, "700 root:root"),
      "a readable log folder": withMode(`${data}/member/wal`, "755 etcd:etcd"),
    },
  },
  {
    id: "key-files",
    what: "only etcd and root can read etcd's keys and certificates (600), or enter their folder (750 root:etcd)",
    sources: ["CIS 1.1.19", "CIS 1.1.20", "CIS 1.1.21"],
    check: (facts) => [
      ...checkFileModes(new RegExp(`^${pki}/.+$`), "600 etcd:etcd")(facts),
      ...checkFileModes(new RegExp(`^${pki}$`), "750 root:etcd")(facts),
      // The link's target, and anything that a rotation has left there.
      ...checkFileModes(new RegExp(`^${pki}\\.d(/[^/]+)?$`), "750 root:etcd")(facts),
      ...checkFileModes(new RegExp(`^${pki}\\.d/[^/]+/.+$`), "600 etcd:etcd")(facts),
      ...checkFileModes(/^\/etc\/ssh\/ssh_host_ed25519_key$/, "600 root:root")(facts),
    ],
    mutants: {
      "a readable key": withMode(`${pki}/server.key`, "644 etcd:etcd"),
      "a key of another user": withMode(`${pki}/peer.key`, "600 admin:admin"),
      "an open folder": withMode(pki, "755 root:root"),
      "an open store": withMode(`${pki}.d`, "755 root:root"),
      "an older key, readable": withMode(`${pki}.d/older/server.key`, "644 etcd:etcd"),
      "a readable host key": withMode("/etc/ssh/ssh_host_ed25519_key", "644 root:root"),
    },
  },
  {
    id: "unit-files",
    what: "units, programs and settings belong to root, and only root can change them",
    sources: ["CIS 1.1.7", "CIS 1.1.8"],
    check: (facts) => [
      ...checkFileModes(
        /^\/etc\/systemd\/system\/[a-z-]+\.(service|timer)$/,
        "644 root:root",
      )(facts),
      ...checkFileModes(/^\/usr\/local\/bin\/etcd/, "755 root:root")(facts),
      ...checkFileModes(/^\/etc\/etcd\/etcd\.env$/, "600 root:root")(facts),
      ...Object.entries(facts.modes)
        .filter(([path]) => /^\/(etc\/etcd-cluster|opt\/etcd-cluster|run\/etcd-cluster)/.test(path))
        .filter(([, mode]) => !/^[0-7]?[0-7][0145][0145] root:root$/.test(mode))
        .map(([path, mode]) => `${path}: ${mode}`),
    ],
    mutants: {
      "a unit that a group may change": withMode(
        "/etc/systemd/system/etcd.service",
        "664 root:root",
      ),
      "a program owned by etcd": withMode("/usr/local/bin/etcd-agent", "755 etcd:etcd"),
      "settings that all may read": withMode("/etc/etcd/etcd.env", "644 root:root"),
      "a permit that all may change": withMode("/run/etcd-cluster/permit", "666 root:root"),
      "an artifact owned by etcd": withMode("/opt/etcd-cluster/agent", "755 etcd:etcd"),
    },
  },
];

export const machineControls: readonly Control<Facts>[] = [
  ...cisControls,
  ...fileControls,
  ...processControls,
];
