// Builds components/dist/agent.tar.gz, what machines run as the agent: agent.js with its pieces, etcd3's proto
// files, and the units. Usage: node scripts/build/agent.mjs [OUTPUT]. JavaScript, because npm runs it with the host's Node.
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { tarGz } from "./archive.mjs";

const repository = resolve(dirname(fileURLToPath(import.meta.url)), "..", "..");
const require = createRequire(import.meta.url);
const entry = join(repository, "scripts", "agent", "main.ts");
const units = join(repository, "scripts/machine/systemd");
const output = resolve(process.argv[2] ?? join(repository, "components", "dist", "agent.tar.gz"));

/** Folder of the bundle's chunks, beside agent.js. etcd3 loads its proto files from "../proto", relative to it. */
const pieces = "lib";

/** etcd3 is CommonJS and needs these, which an ES module lacks. */
const commonJs = [
  'import { createRequire } from "node:module";',
  "const require = createRequire(import.meta.url);",
  "const __dirname = import.meta.dirname;",
].join("\n");

/** Text files of a folder by their name in the archive. Line ends are LF, whatever git or an editor made of them. */
function filesOf(folder, prefix) {
  return Object.fromEntries(
    readdirSync(folder).map((name) => [
      `${prefix}/${name}`,
      readFileSync(join(folder, name), "utf8").replaceAll("\r\n", "\n"),
    ]),
  );
}

/**
 * The agent's code by file name, one chunk per lazy import. Libraries are bundled from their ES modules where possible, because only those can be
 * tree-shaken. That removes nine tenths of EC2's client.
 */
async function bundle() {
  const { build } = await import("esbuild");
  const { outputFiles, warnings } = await build({
    absWorkingDir: repository,
    entryPoints: [entry],
    entryNames: "agent",
    chunkNames: `${pieces}/[hash]`,
    outdir: "/",
    bundle: true,
    splitting: true,
    write: false,
    platform: "node",
    target: "node24",
    format: "esm",
    mainFields: ["module", "main"],
    banner: { js: commonJs },
    legalComments: "eof",
    logLevel: "warning",
  });
  if (warnings.length > 0) throw new Error("the bundler warned, see above");
  return Object.fromEntries(
    outputFiles.map(({ path, contents }) => [relative("/", path), contents]),
  );
}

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
    "package.json": JSON.stringify({ type: "module" }),
    ...(await bundle()),
    ...filesOf(join(dirname(require.resolve("etcd3/package.json")), "proto"), "proto"),
    ...filesOf(units, "systemd"),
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
