/** Collects the facts that the machine controls check, with a script that runs as root. */

export interface MachineFacts {
  /** `mode owner:group` of files and folders by path; links are followed. */
  readonly modes: Readonly<Record<string, string>>;
  /** Environment of etcd's process. */
  readonly etcd: Readonly<Record<string, string>>;
  /** The arguments of etcd's process, without the program. */
  readonly etcdArguments: readonly string[];
  /** `/proc/<pid>/status` of etcd's process. */
  readonly process: Readonly<Record<string, string>>;
  /**
   * What `systemCallProbe` reports as an ordinary service of etcd's user, and in the sandbox of
   * etcd's unit. A container has seccomp filters of its own, so only the difference proves anything.
   */
  readonly probes: Readonly<Record<"plain" | "sandboxed", Readonly<Record<string, string>>>>;
  /** sshd's effective settings, from `sshd -T`. The values of a repeated setting are joined. */
  readonly sshd: Readonly<Record<string, string>>;
  /** Addresses and ports with a TCP listener, sorted: `0.0.0.0:22`. */
  readonly listeners: readonly string[];
  /** SHA-256 fingerprints of the authorities for clients and for peers. */
  readonly authorities: { readonly client: string; readonly peer: string };
  /** The machine's own address. */
  readonly address: string;
}

/**
 * Calls ptrace, which is not in `@system-service`, on a process that does not exist. The kernel
 * answers ESRCH, unless a filter answers first.
 */
const systemCallProbe = `import ctypes, errno
ctypes.CDLL(None, use_errno=True).ptrace(2, 0, 0, 0)
print("ptrace:", errno.errorcode[ctypes.get_errno()])
print(*(line for line in open("/proc/self/status") if line.startswith("Seccomp")), sep="")`;

const runProbe = `systemd-run --quiet --pipe --wait --collect "$@" python3 -I -S -c '${systemCallProbe}'`;

const sandboxSettings = "User|NoNew|Capability|Protect|Private|Restrict|Lock|MemoryDeny|SystemCall";

/** A shell script that prints a machine's facts, in sections that start with `== name`. */
export const machineFactsScript = [
  "pid=$(systemctl show --property=MainPID --value etcd.service)",
  "echo '== modes'",
  "find -L /var/lib/etcd/data /etc/etcd /etc/etcd-cluster /etc/systemd/system/etcd.service /etc/systemd/system/etcd-upkeep.service" +
    " /etc/systemd/system/agent-boot.service /usr/local/bin /opt/etcd-cluster" +
    " /run/etcd-cluster /etc/ssh/ssh_host_ed25519_key /etc/ssh/sshd_config.d /home/admin/.ssh -maxdepth 3 -printf '%m %u:%g %p\\n'",
  "echo '== etcd'; tr '\\0' '\\n' < /proc/$pid/environ",
  "echo '== command'; tr '\\0' '\\n' < /proc/$pid/cmdline",
  "echo '== process'; cat /proc/$pid/status",
  `echo '== plain'; set -- --property=User=etcd; ${runProbe}`,
  `for name in $(systemctl cat etcd.service | grep -E '^(${sandboxSettings})' | tr ' ' ,); do`,
  `  set -- "$@" "--property=$(echo "$name" | tr , ' ')"`,
  "done",
  `echo '== sandboxed'; ${runProbe}`,
  "echo '== sshd'; sshd -T",
  "echo '== listeners'; ss -Hltn",
  "echo '== client'; openssl x509 -noout -fingerprint -sha256 -in /etc/etcd/pki/client-ca.crt",
  "echo '== peer'; openssl x509 -noout -fingerprint -sha256 -in /etc/etcd/pki/peer-ca.crt",
].join("\n");

function parsePairs(lines: readonly string[], separator: RegExp): Record<string, string> {
  const pairs: Record<string, string> = {};
  for (const line of lines) {
    const [name = "", ...rest] = line.split(separator);
    pairs[name] = [pairs[name] ?? "", ...rest].join(" ").trim();
  }
  return pairs;
}

/** Parses the output of the script that collects a machine's facts. */
export function parseMachineFacts(text: string, address: string): MachineFacts {
  const sections = new Map<string, string[]>();
  let lines: string[] = [];
  for (const line of text.split("\n")) {
    const name = /^== (\w+)$/.exec(line)?.[1];
    if (name === undefined) lines.push(line);
    else sections.set(name, (lines = []));
  }
  const section = (name: string): string[] => {
    const found = (sections.get(name) ?? []).filter((line) => line.trim() !== "");
    if (found.length === 0) throw new Error(`the machine says nothing of ${name}:\n${text}`);
    return found;
  };
  const modes = section("modes").map((line) => {
    const [, mode = "", path = ""] = /^(\d+ \S+) (.+)$/.exec(line) ?? [];
    return [path, mode] as const;
  });
  const fingerprint = (name: string): string => section(name)[0]?.split("=")[1] ?? "";
  return {
    modes: Object.fromEntries(modes),
    etcd: parsePairs(section("etcd"), /=(.*)/s),
    etcdArguments: section("command").slice(1),
    process: parsePairs(section("process"), /:\s*/),
    probes: {
      plain: parsePairs(section("plain"), /:\s*/),
      sandboxed: parsePairs(section("sandboxed"), /:\s*/),
    },
    sshd: parsePairs(section("sshd"), / /),
    listeners: section("listeners")
      .map((line) => line.trim().split(/\s+/)[3] ?? "")
      .sort(),
    authorities: { client: fingerprint("client"), peer: fingerprint("peer") },
    address,
  };
}
