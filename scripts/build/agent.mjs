// Builds components/dist/agent.tar.gz, what machines run as the agent: agent.js with its pieces, etcd3's proto
// files, and the units. Usage: node scripts/build/agent.mjs [OUTPUT]. JavaScript, because npm runs it with the host's Node.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { tarGz } from "./archive.mjs";
import { bundle, filesOf, repository, textOf } from "./bundle.mjs";

const require = createRequire(import.meta.url);
const entry = join(repository, "scripts", "agent", "main.ts");
const units = join(repository, "scripts/machine/systemd");
const output = resolve(process.argv[2] ?? join(repository, "components", "dist", "agent.tar.gz"));

/** The Node that package-lock.json pins, unless it is the one running: another zlib may compress differently. */
function pinnedNode() {
  try {
    const folder = dirname(require.resolve("node/package.json"));
    const { version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const binary = join(folder, "bin", "node");
    return process.version !== `v${version}` && existsSync(binary) ? binary : undefined;
  } catch {
    return undefined;
  }
}

/** Why the bundle cannot be built here; the program reports later that it is missing. */
function blocker() {
  if (!existsSync(entry)) return `there is no ${entry}`;
  try {
    require.resolve("esbuild");
    return undefined;
  } catch {
    return "the development dependencies are not installed (esbuild)";
  }
}

async function main() {
  const reason = blocker();
  if (reason !== undefined) {
    console.error(`agent: not built, because ${reason}`);
    return;
  }
  const node = pinnedNode();
  if (node !== undefined) {
    process.exitCode = spawnSync(node, process.argv.slice(1), { stdio: "inherit" }).status ?? 1;
    return;
  }
  const archive = tarGz({
    ...(await bundle({ entryPoints: [entry], entryNames: "agent", target: "node24" })),
    ...filesOf(units, "systemd"),
    "start-in-turn.py": textOf(join(units, "..", "start-in-turn.py")),
  });
  // Written atomically, and only when something changed: `pulumi up` may be reading it.
  if (existsSync(output) && readFileSync(output).equals(archive)) return;
  mkdirSync(dirname(output), { recursive: true });
  const temporary = `${output}.${process.pid}`;
  writeFileSync(temporary, archive);
  renameSync(temporary, output);
}

try {
  await main();
} catch (error) {
  // The bundler has already shown what is wrong and where.
  console.error(
    `agent: ${error instanceof Error ? error.message.split("\n", 1)[0] : String(error)}`,
  );
  process.exitCode = 1;
}
