/**
 * Interrupts commands at their worst moments, under a writer, and types them again on another
 * computer. The commands use real SSH, over a link with a laptop's round-trip time.
 */

import { formatTable } from "../../../scripts/cli/terminal/table.ts";
import { Cluster, defaultsStack } from "../faults/harness/cluster.ts";
import { Kept } from "../lab/kept.ts";
import { Suite } from "../lab/suite.ts";
import type { Drop } from "./computer.ts";
import { dropDefrag } from "./defrag.ts";
import { dropLock, replaceLockMember } from "./locks.ts";
import { dropReplace, dropRestart } from "./machines.ts";
import { dropHandOver } from "./migrate.ts";
import { dropRestore, interruptRestore } from "./restore.ts";
import { killRevert } from "./revert.ts";
import { Scene, type Figures } from "./scene.ts";
import { dropSnapshot, stallSnapshot } from "./snapshot.ts";

type Row = readonly [name: string, play: (scene: Scene) => Promise<void>];

function withBothDrops(name: string, play: (scene: Scene, drop: Drop) => Promise<void>): Row[] {
  const drops = ["closed", "silent"] as const;
  return drops.map((drop) => [`${name}-${drop}`, async (scene) => play(scene, drop)]);
}

/** The rows that need much data come last, because it slows the others down. */
const rows: readonly Row[] = [
  ["terminal-ctrl-c", async (scene) => interruptRestore(scene, "ctrl-c")],
  ["terminal-closed", async (scene) => interruptRestore(scene, "hangup")],
  ...withBothDrops("restore-rollcall", async (scene, drop) => dropRestore(scene, drop, "rollCall")),
  ...withBothDrops("restore-switch", async (scene, drop) => dropRestore(scene, drop, "switch")),
  ["revert", killRevert],
  ...withBothDrops("replace", dropReplace),
  ...withBothDrops("restart", dropRestart),
  ...withBothDrops("lock", dropLock),
  ["lock-replace", replaceLockMember],
  ...withBothDrops("migrate", dropHandOver),
  ...withBothDrops("snapshot", dropSnapshot),
  ["snapshot-stalled", stallSnapshot],
  ...withBothDrops("defrag", dropDefrag),
];

function formatFigures(all: readonly Figures[]): string {
  const header = ["row", "ended (s)", "released (s)", "write gap (s)", "acknowledged", "undone"];
  const cells = all.map((each) => [
    each.name,
    ...[each.endedSeconds, each.releasedSeconds, each.writeGapSeconds].map(
      (seconds) => seconds?.toFixed(1) ?? "-",
    ),
    ...[each.acknowledged, each.undone].map((count) => String(count ?? "-")),
  ]);
  return formatTable(header, cells);
}

process.env["WEATHER"] ||= "calm";

const suite = new Suite<Cluster, Figures>({
  variable: "FAULT",
  up: async () => Cluster.up(defaultsStack),
  down: async () => Cluster.down(defaultsStack),
  table: formatFigures,
  kept: new Kept("interrupted", ({ name }) => name),
});

for (const [name, play] of rows) {
  suite.step(name, async (context) => {
    const scene = await Scene.open(await suite.lab(), context);
    suite.measured(scene.figures);
    await play(scene);
    suite.keep(scene.figures);
  });
}
suite.run();
