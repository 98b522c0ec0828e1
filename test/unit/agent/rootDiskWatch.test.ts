/** Tests the decisions of the program that resets a machine whose root disk hangs. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { dataVolumeMountPoint } from "../../../components/contract/names/machinePaths.ts";
import { tcpPorts } from "../../../components/contract/names/ports.ts";
import { paths } from "../../../scripts/agent/adapters/os/paths.ts";

const folder = join(import.meta.dirname, "../../../scripts/machine");

/** Evaluates an expression among the program's definitions. Its `main` does not run. */
function evaluatePython(expression: string, input: unknown = null): unknown {
  const script = `import json, runpy, sys
print(json.dumps(eval(sys.argv[2], {**runpy.run_path(sys.argv[1]), "input": json.load(sys.stdin)})))`;
  const args = ["-I", "-S", "-c", script, join(folder, "root-disk-watch.py"), expression];
  return JSON.parse(execFileSync("python3", args, { input: JSON.stringify(input) }).toString());
}

/**
 * Each string is a peer, with a character for each reading: `+` has new heartbeats, `=` has none,
 * `?` does not answer, and `0` has restarted its watch. Returns the first reading that resets.
 */
function findReset(peers: readonly string[]): unknown {
  const readCount = (history: string): number | null =>
    history.endsWith("?") ? null : history.replace(/.*0/, "").replaceAll(/[=?]/g, "").length;
  const readings = Array.from({ length: peers[0]?.length ?? 30 }, (_, round) => ({
    own: round,
    ...Object.fromEntries(peers.map((peer, at) => [at, readCount(peer.slice(0, round + 1))])),
  }));
  const voters = ["own", ...peers.map((_, at) => String(at))];
  return evaluatePython(
    'next((n for n in range(len(input[0]) + 1) if should_reset(input[0][:n], "own", input[1])), None)',
    [readings, voters],
  );
}

const beat = (rounds: number): string => "+".repeat(rounds);
const [healthy, stalled, silent] = [beat(30), "=".repeat(30), "?".repeat(30)];

describe("a hanging root disk", () => {
  it.each([
    ["both peers are healthy", [healthy, healthy], 13],
    ["three of four peers are healthy", [healthy, stalled, healthy, healthy], 13],
    ["the peers recovered two minutes ago", Array(2).fill(`=====${beat(25)}`), 17],
    ["a peer has restarted its watch", [healthy, `++++0${beat(25)}`], 17],
    ["a peer has missed a round", [healthy, `++++?${beat(25)}`], 18],
  ])("resets the machine if %s", (_name, peers: string[], reading) => {
    expect(findReset(peers)).toBe(reading);
  });

  it.each([
    ["in a cluster of one", []],
    ["in a cluster of two", [healthy]],
    ["if one of two peers stalls too", [healthy, stalled]],
    ["if one of two peers is silent", [healthy, silent]],
    ["if two of three peers are healthy", [healthy, healthy, stalled]],
    ["if two of four peers are healthy", [healthy, healthy, stalled, silent]],
    ["if all stall", [stalled, stalled]],
    ["if the peers stall 110 s later", Array(2).fill(`${beat(12)}======`)],
    ["if the peers recover 110 s earlier", Array(2).fill(`======${beat(11)}`)],
    ["if the peers stall in between", Array(2).fill(`${beat(11)}=${beat(11)}`)],
    ["if the peers take turns", ["+=".repeat(15), "=+".repeat(15)]],
  ])("resets nothing %s", (_name, peers: string[]) => {
    expect(findReset(peers)).toBeNull();
  });
});

it("does not count learners as voters", () => {
  const members = [
    { peerURLs: ["https://10.0.0.1:2380"] },
    { peerURLs: ["https://10.0.0.2:2380"], isLearner: true },
  ];
  expect(evaluatePython("list_voters(input)", JSON.stringify(members))).toEqual(["10.0.0.1"]);
});

it("has the contract's ports and mount point, and the agent's path", () => {
  expect(
    evaluatePython("[PEER_PORT, METRICS_PORT, HEARTBEAT_PORT, DATA_MOUNT, STARTED_FILE]"),
  ).toEqual([
    tcpPorts.peer,
    tcpPorts.metrics,
    tcpPorts.heartbeat,
    dataVolumeMountPoint,
    paths.rootDiskWatchStarted,
  ]);
});

it("is not started in a container", () => {
  const unit = readFileSync(join(folder, "systemd/etcd-root-disk.service"), "utf8");
  expect(unit.split("\n")).toContain("ConditionVirtualization=!container");
});
