/**
 * A clock that is a day ahead. Machines share the host's clock, so only the agent's processes get another one. etcd counts elections and
 * leases by the monotonic clock, which a wrong date does not move.
 */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { inside } from "./inside.ts";
import { folderIn, type Member } from "./members.ts";

const launcher = "/usr/local/bin/etcd-agent";
const preload = "/etc/lab-clock.cjs";

/** While this file exists, the clock is ahead. Without it, the clock jumps back, even in running processes. */
const flag = "/run/lab-clock-ahead";

const shiftedDate = `
const { existsSync } = require("node:fs");
const real = Date.now;
Date.now = () => real() + (existsSync("${flag}") ? 86_400_000 : 0);
globalThis.Date = new Proxy(Date, {
  construct: (target, args, kind) => Reflect.construct(target, args.length > 0 ? args : [Date.now()], kind),
});
`;

/** Sets the clock of members' agents a day ahead. Returns how to set it right. */
export async function advanceClocks(members: readonly Member[]): Promise<() => Promise<void>> {
  const flags: string[] = [];
  for (const member of members) {
    writeFileSync(folderIn(member, preload), shiftedDate);
    writeFileSync(folderIn(member, flag), "");
    flags.push(folderIn(member, flag));
    if (readFileSync(folderIn(member, launcher), "utf8").includes(preload)) continue;
    await inside(member, ["sed", "-i", `s|/bin/node |&--require ${preload} |`, launcher]);
    await inside(member, ["systemctl", "restart", "agent-boot.service"]);
  }
  return () => {
    for (const each of flags) rmSync(each, { force: true });
    return Promise.resolve();
  };
}
