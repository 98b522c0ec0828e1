/** Controls for the processes on a member's machine: etcd's privileges, listeners and sshd. */

import type { Control } from "./control.ts";
import type { MachineFacts as Facts } from "./machineFacts.ts";

const withSshd =
  (name: string, value: string) =>
  (facts: Facts): Facts => ({ ...facts, sshd: { ...facts.sshd, [name]: value } });
const withProcess =
  (name: string, value: string) =>
  (facts: Facts): Facts => ({ ...facts, process: { ...facts.process, [name]: value } });
const withListener =
  (listener: string) =>
  (facts: Facts): Facts => ({ ...facts, listeners: [...facts.listeners, listener] });
const withProbe =
  (which: keyof Facts["probes"], ptrace: string) =>
  (facts: Facts): Facts => ({
    ...facts,
    probes: { ...facts.probes, [which]: { ...facts.probes[which], ptrace } },
  });

export const processControls: readonly Control<Facts>[] = [
  {
    id: "etcd-unprivileged",
    what: "the member's etcd runs as etcd, without any capability, and can gain none",
    sources: ["this project"],
    check: ({ process, etcd }) => [
      ...(/^0\b/.test(process["Uid"] ?? "0") || etcd["USER"] !== "etcd"
        ? ["etcd runs as root"]
        : []),
      ...["CapPrm", "CapEff", "CapBnd", "CapAmb"]
        .filter((name) => !/^0+$/.test(process[name] ?? ""))
        .map((name) => `${name} ${process[name] ?? ""}`),
      ...(process["NoNewPrivs"] === "1" ? [] : ["etcd may gain privileges"]),
    ],
    mutants: {
      "as root": withProcess("Uid", "0\t0\t0\t0"),
      "a capability": withProcess("CapEff", "0000000000000400"),
      "a capability in the bounding set": withProcess("CapBnd", "000001ffffffffff"),
      "new privileges allowed": withProcess("NoNewPrivs", "0"),
    },
  },
  {
    id: "etcd-system-calls",
    what: "the member's etcd can make only the system calls of systemd's set `@system-service`; others fail with EPERM",
    sources: ["this project"],
    check: ({ process, probes: { plain, sandboxed } }) => [
      ...(plain["ptrace"] === "ESRCH" ? [] : ["the machine refuses the probe by itself"]),
      ...(sandboxed["ptrace"] === "EPERM" ? [] : ["etcd's unit does not filter ptrace"]),
      ...(process["Seccomp_filters"] === sandboxed["Seccomp_filters"]
        ? []
        : ["the running etcd has other filters than its unit"]),
    ],
    mutants: {
      "a unit without a filter": withProbe("sandboxed", "ESRCH"),
      "a container that filters for us": withProbe("plain", "EPERM"),
      "an etcd that started before its unit got the filter": withProcess("Seccomp_filters", "26"),
    },
  },
  {
    id: "listeners",
    what: "over TCP, sshd listens on port 22, and etcd on 2379, 2380 and 2381, only on the machine's address and on loopback. The agent opens no port. [On EC2, the root-disk watch and a resolver listen too](#the-lab-and-ec2)",
    sources: ["this project"],
    check: ({ listeners, address }) => {
      const wanted = [
        "127.0.0.1:2379",
        "127.0.0.1:2381",
        "0.0.0.0:22",
        "[::]:22",
        ...[2379, 2380, 2381].map((port) => `${address}:${port}`),
      ];
      return [
        ...listeners
          .filter((one) => !wanted.includes(one))
          .map((one) => `unexpected listener on ${one}`),
        ...wanted.filter((one) => !listeners.includes(one)).map((one) => `no listener on ${one}`),
      ];
    },
    mutants: {
      "on every address": withListener("0.0.0.0:2379"),
      "on another port": withListener("127.0.0.1:9000"),
      "a missing listener": (facts) => ({ ...facts, listeners: facts.listeners.slice(1) }),
    },
  },
  {
    id: "sshd",
    what: "sshd accepts only keys, refuses root, presents only the pinned host key, and forwards no TCP port, agent or X11",
    sources: ["CIS Debian 5.1", "this project"],
    check: ({ sshd }) =>
      Object.entries({
        permitrootlogin: "no",
        passwordauthentication: "no",
        kbdinteractiveauthentication: "no",
        permitemptypasswords: "no",
        hostbasedauthentication: "no",
        pubkeyauthentication: "yes",
        permituserenvironment: "no",
        x11forwarding: "no",
        allowagentforwarding: "no",
        allowtcpforwarding: "no",
        permittunnel: "no",
        hostkey: "/etc/ssh/ssh_host_ed25519_key",
      })
        .filter(([name, value]) => sshd[name] !== value)
        .map(([name, value]) => `${name} is ${sshd[name] ?? "not set"}, not ${value}`),
    mutants: {
      "root login": withSshd("permitrootlogin", "prohibit-password"),
      passwords: withSshd("passwordauthentication", "yes"),
      "keyboard-interactive login": withSshd("kbdinteractiveauthentication", "yes"),
      "another host key": withSshd("hostkey", "/etc/ssh/ssh_host_rsa_key"),
      "agent forwarding": withSshd("allowagentforwarding", "yes"),
      "TCP forwarding": withSshd("allowtcpforwarding", "yes"),
      "X11 forwarding": withSshd("x11forwarding", "yes"),
    },
  },
  {
    id: "sshd-macs",
    what: "sshd offers no MAC that uses SHA-1 or MD5",
    sources: ["ssh-audit"],
    check: ({ sshd }) =>
      (sshd["macs"] ?? "sha1").split(",").filter((name) => /sha1|md5/.test(name)),
    mutants: { "a SHA-1 MAC": withSshd("macs", "hmac-sha2-256,hmac-sha1-etm@openssh.com") },
  },
];
