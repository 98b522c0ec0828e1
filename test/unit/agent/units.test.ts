/** Tests the systemd units. */

import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

import { agentCommands, computeAgentTimeout } from "../../../components/contract/api/agentApi.ts";
import {
  etcdDataDirectory,
  dataVolumeMountPoint,
} from "../../../components/contract/names/machinePaths.ts";
import { paths } from "../../../scripts/agent/adapters/os/paths.ts";

/** Settings of a unit, by section and name; a name may stand several times. */
function unit(name: string): Map<string, string[]> {
  const text = readFileSync(
    join(import.meta.dirname, "../../../scripts/machine/systemd", name),
    "utf8",
  );
  const settings = new Map<string, string[]>();
  let section = "";
  for (const line of text.split("\n")) {
    const [, heading] = /^\[(\w+)\]$/.exec(line) ?? [];
    const [, key, value] = /^(\w+)=(.*)$/.exec(line) ?? [];
    section = heading ?? section;
    if (key !== undefined && value !== undefined) {
      const place = `${section}.${key}`;
      settings.set(place, [...(settings.get(place) ?? []), value]);
    }
  }
  return settings;
}

describe("etcd.service", () => {
  const etcd = unit("etcd.service");

  it("starts on the volume or not at all, and ends with it", () => {
    const mount = `${dataVolumeMountPoint.slice(1).replaceAll("/", "-")}.mount`;
    expect(etcd.get("Unit.BindsTo")).toEqual([mount]);
    expect(etcd.get("Unit.After")?.[0]?.split(" ")).toContain(mount);
    expect(etcd.get("Unit.ConditionPathIsMountPoint")).toEqual([dataVolumeMountPoint]);
    expect(etcd.get("Service.ReadWritePaths")).toEqual([dataVolumeMountPoint]);
    expect(etcdDataDirectory.startsWith(`${dataVolumeMountPoint}/`)).toBe(true);
  });

  it("starts only with the agent's permit, and never while it is held or its volume is being abandoned", () => {
    expect(etcd.get("Unit.ConditionPathExists")).toEqual([
      paths.permit,
      `!${paths.held}`,
      `!${paths.abandoning}`,
    ]);
    // Memory, not disk: a reboot takes the permit away.
    expect(paths.permit).toMatch(/^\/run\//);
    // Nothing starts it at boot but the agent.
    expect(etcd.has("Install.WantedBy")).toBe(false);
  });

  it("has time to hand leadership over, and is restarted without a limit", () => {
    expect(Number(etcd.get("Service.TimeoutStopSec")?.[0])).toBeGreaterThanOrEqual(10);
    expect(etcd.get("Service.TimeoutStartSec")).toEqual(["infinity"]);
    expect(etcd.get("Service.Restart")).toEqual(["always"]);
    expect(etcd.get("Unit.StartLimitIntervalSec")).toEqual(["0"]);
  });

  it("starts the watch for a lasting block of clients", () => {
    expect(etcd.get("Unit.Wants")).toEqual(["etcd-blocked.path"]);
    expect(unit("etcd-blocked.path").get("Path.PathExists")).toEqual([paths.clientsBlocked]);
  });

  it("is not root and cannot become it", () => {
    expect(etcd.get("Service.User")).toEqual(["etcd"]);
    expect(etcd.get("Service.CapabilityBoundingSet")).toEqual([""]);
    expect(etcd.get("Service.NoNewPrivileges")).toEqual(["yes"]);
  });

  it("filters system calls, and fails the others without killing etcd", () => {
    expect(etcd.get("Service.SystemCallFilter")).toEqual(["@system-service"]);
    expect(etcd.get("Service.SystemCallErrorNumber")).toEqual(["EPERM"]);
  });

  it("reads the settings that the agent writes", () => {
    expect(etcd.get("Service.EnvironmentFile")).toEqual([paths.etcdEnvironment]);
  });
});

describe("agent-boot.service", () => {
  const agent = unit("agent-boot.service");

  it("has no mount namespace of its own, because it mounts the volume for etcd", () => {
    for (const key of ["PrivateTmp", "ProtectHome", "ProtectSystem", "PrivateDevices"]) {
      expect(agent.has(`Service.${key}`)).toBe(false);
    }
  });

  it("takes neither etcd nor the permit with it when it ends", () => {
    expect(agent.get("Service.RuntimeDirectoryPreserve")).toEqual(["yes"]);
    expect(unit("etcd.service").has("Unit.Requires")).toBe(false);
  });

  /** Runs the unit's ExecStartPre lines on stand-ins for these files, and returns their contents. */
  function runPreparations(container: string, files: string[], before: string[]) {
    const cwd = mkdtempSync(join(tmpdir(), "etcd-kernel-"));
    files.forEach((file, index) => {
      mkdirSync(dirname(join(cwd, file)), { recursive: true });
      writeFileSync(join(cwd, file), `${before[index] ?? ""}\n`);
    });
    for (const line of agent.get("Service.ExecStartPre") ?? []) {
      const script = (/^-\/bin\/sh -c '(.*)'$/.exec(line)?.[1] ?? "")
        .replaceAll("systemd-detect-virt --container", `echo ${container}`)
        .replaceAll("systemctl show -P MainPID etcd.service", "echo 7")
        .replaceAll(" /", " ./");
      // An absolute path would change this host's kernel.
      expect(script).not.toMatch(/(?<![\w.*])\/|sysctl|modprobe/);
      spawnSync("sh", ["-c", script], { cwd });
    }
    const found = files.map((file) => readFileSync(join(cwd, file), "utf8").trim());
    rmSync(cwd, { recursive: true });
    return found;
  }

  const kernelFiles = [
    "proc/sys/kernel/panic",
    "sys/module/nvme_core/parameters/io_timeout",
    "sys/block/nvme1n1/queue/io_timeout",
    "sys/kernel/mm/lru_gen/min_ttl_ms",
  ];
  const [defaults, never] = [["0", "30", "30000", "0"], "4294967295"];

  it.each([
    [
      "reboots after a panic, never times out NVMe, and ends thrashing",
      "none",
      defaults,
      ["5", never, never, "500"],
    ],
    ["keeps what is set already", "none", ["-1", never, "1", "9"], ["-1", never, "1", "9"]],
    ["leaves the kernel of a container's host alone", "systemd-nspawn", defaults, defaults],
    ["leaves the kernel alone if it cannot tell", "", defaults, defaults],
  ])("%s", (_name, container, before, after) => {
    expect(runPreparations(container, kernelFiles, before)).toEqual(after);
  });

  it.each([
    ["w /sys/kernel/mm/lru_gen/min_ttl_ms - - - - 0", "0"],
    ["# w /sys/kernel/mm/lru_gen/min_ttl_ms - - - - 0", "500"],
  ])("with `%s` in tmpfiles.d, min_ttl_ms is %s", (line, milliseconds) => {
    const files = ["sys/kernel/mm/lru_gen/min_ttl_ms", "etc/tmpfiles.d/min-ttl.conf"];
    expect(runPreparations("none", files, ["0", line])).toEqual([milliseconds, line]);
  });

  it("gives an etcd that an earlier release started today's OOM score, and keeps a user's", () => {
    const scores = ["-900", "-1000"].map((score) =>
      runPreparations("none", ["proc/7/oom_score_adj"], [score]),
    );
    expect(scores).toEqual([unit("etcd.service").get("Service.OOMScoreAdjust"), ["-1000"]]);
  });

  it("starts with every boot and again after every end", () => {
    expect(agent.get("Install.WantedBy")).toEqual(["multi-user.target"]);
    expect(agent.get("Service.Restart")).toEqual(["always"]);
  });
});

describe("etcd-last-logs.service", () => {
  const service = unit("etcd-last-logs.service");

  it("starts with the agent, and stops after it and etcd, but before the network", () => {
    expect(unit("agent-boot.service").get("Unit.Wants")?.[0]).toContain("etcd-last-logs.service");
    expect(service.get("Unit.Before")?.[0]).toMatch(/^agent-boot\.service etcd\.service /);
    expect(service.get("Unit.After")).toEqual(["network-online.target"]);
  });

  it("outlasts the command's own limit", () => {
    expect(Number(service.get("Service.TimeoutStopSec")?.[0])).toBeGreaterThan(
      agentCommands["upload-logs"].timeoutSeconds,
    );
  });
});

describe("etcd-upkeep", () => {
  const service = unit("etcd-upkeep.service");

  it("runs and ends, whenever the agent starts it", () => {
    expect(service.has("Install.WantedBy")).toBe(false);
    expect(service.get("Service.Type")).toEqual(["oneshot"]);
    expect(service.get("Service.ExecStart")).toEqual(["/usr/local/bin/etcd-agent upkeep"]);
  });

  it("outlasts the command's own limit for the largest database", () => {
    expect(Number(service.get("Service.TimeoutStartSec")?.[0])).toBeGreaterThan(
      computeAgentTimeout(agentCommands.upkeep, {}) ?? Infinity,
    );
  });

  it("does not affect etcd when it starts or stops, and has a lower priority", () => {
    const related = ["Requires", "BindsTo", "PartOf", "Wants", "Conflicts", "OnFailure", "Upholds"];
    for (const key of related) {
      expect(service.has(`Unit.${key}`)).toBe(false);
    }
    const etcd = unit("etcd.service");
    expect([...etcd.values()].flat().some((value) => value.includes("upkeep"))).toBe(false);
    expect(Number(service.get("Service.CPUWeight")?.[0])).toBeLessThan(100);
    expect([...service.keys()].filter((key) => key.includes("Memory"))).toEqual([]);
    expect(service.get("Service.OOMPolicy")).toEqual(["continue"]);
    // Of the 125 MB/s that every volume has.
    expect(service.get("Service.IOWriteBandwidthMax")).toEqual([`${dataVolumeMountPoint} 60M`]);
    // Only a difference of 1000 outweighs any difference in size.
    const scores = [service, etcd].map((each) => each.get("Service.OOMScoreAdjust"));
    expect(scores).toEqual([["500"], ["-500"]]);
  });
});
