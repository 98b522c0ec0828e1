/**
 * Runs each given script with --help, and then again with all flags of its synopsis, and prints
 * those flags as JSON. The scripts share this process, because each takes a second to load alone.
 */

import { mock } from "node:test";
import { pathToFileURL } from "node:url";

let runs = 0;

async function runWithHelp(script: string, flags: readonly string[]): Promise<string> {
  process.argv = [process.execPath, script, ...flags, "--help"];
  const write = mock.method(process.stdout, "write", () => true);
  // A new query makes Node run the module again.
  await import(`${pathToFileURL(script).href}?${(runs += 1)}`);
  const printed = write.mock.calls.map((call) => String(call.arguments[0])).join("");
  write.mock.restore();
  if (process.exitCode) throw new Error(`${process.argv.slice(1).join(" ")} is refused`);
  return printed;
}

process.stdout.setMaxListeners(0);
const lines: string[] = [];
for (const script of process.argv.slice(2)) {
  const [synopsis = ""] = (await runWithHelp(script, [])).split("\n");
  if (synopsis === "") continue;
  const flags = [...synopsis.matchAll(/(--[a-z][a-z-]*)( \w| \/)?/g)].map(([, flag = "", value]) =>
    value === undefined ? [flag] : [flag, "VALUE"],
  );
  await runWithHelp(script, flags.flat());
  lines.push(script, ...flags.map((words) => [script, ...words].join(" ")));
}
console.log(JSON.stringify(lines));
