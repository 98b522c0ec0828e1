// Builds components/dist, the contents of the npm package: the compiled component, its types, and
// the files that machines run. `npm ci` and `npm pack` run this script with the host's Node, so it
// is plain JavaScript.
import { execFileSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import {
  bundleLockedPackages,
  readTextWithLf,
  smallerZodPlugin,
  writeFileIfChanged,
} from "./package/bundle.mjs";
import { formatBundledLicenses } from "./package/licenses.mjs";
import { locateInPackage, relinkForPackage } from "./package/links.mjs";
import { assertMatchesLockfile } from "./package/lockfile.mjs";

const repositoryRoot = resolve(dirname(fileURLToPath(import.meta.url)), "..", "..");
const componentsDir = join(repositoryRoot, "components");
const distDir = join(componentsDir, "dist");

function runNodeScript(...args) {
  // Send the child's output to stderr, because programs parse the stdout of `npm pack --json`.
  execFileSync(process.execPath, args, { cwd: repositoryRoot, stdio: ["ignore", 2, "inherit"] });
}

/**
 * Writes CommonJS beside every declaration, because Pulumi's own template and jest load packages
 * with `require()`. The sources are ES modules, whose `import.meta` TypeScript's compiler does not
 * translate.
 */
async function compileToCommonJs() {
  const { transformFileSync } = await import("@swc/core");
  writeFileSync(join(distDir, "package.json"), '{ "type": "commonjs" }\n');
  for (const name of readdirSync(distDir, { recursive: true })) {
    if (!name.endsWith(".d.ts")) continue;
    const stem = name.slice(0, -".d.ts".length);
    const { code } = transformFileSync(join(componentsDir, `${stem}.ts`), {
      swcrc: false,
      jsc: {
        target: "es2023",
        parser: { syntax: "typescript" },
        rewriteRelativeImportExtensions: true,
        // Leaves out only the comments, for a smaller package. The declarations have the docstrings.
        minify: { compress: false, mangle: false, format: { comments: false } },
      },
      module: { type: "commonjs", exportInteropAnnotation: true },
    });
    writeFileSync(join(distDir, `${stem}.js`), code);
    const types = readFileSync(join(distDir, name), "utf8");
    writeFileSync(join(distDir, name), types.replaceAll(/("\.\.?\/[^"]*)\.ts"/g, '$1.js"'));
  }
}

/** Removes the declarations that the package's entry point does not import, at any depth. */
function pruneDeclarations() {
  const reached = new Set([join(distDir, "index.d.ts")]);
  for (const file of reached) {
    for (const [, stem] of readFileSync(file, "utf8").matchAll(/"(\.\.?\/[^"]*)\.js"/g))
      reached.add(join(dirname(file), `${stem}.d.ts`));
  }
  for (const name of readdirSync(distDir, { recursive: true })) {
    if (name.endsWith(".d.ts") && !reached.has(join(distDir, name))) rmSync(join(distDir, name));
  }
}

/**
 * Bundles the checkout's Pulumi program for `etcd-cluster accept`. The bundle imports the compiled
 * component.
 */
async function compileStackProgram() {
  const toCompiledImport = ({ path }) => ({
    path: path.replace("./components/", "./").replace(/\.ts$/, ".js"),
    external: true,
  });
  const outfile = join(distDir, "stackProgram.js");
  const { metafile } = await bundleLockedPackages({
    entryPoints: ["index.ts"],
    outfile,
    bundle: true,
    external: ["@pulumi/*"],
    platform: "node",
    format: "cjs",
    minifySyntax: true,
    define: { "import.meta.url": "__filename" },
    logLevel: "warning",
    plugins: [
      smallerZodPlugin,
      {
        name: "component",
        setup: (each) => each.onResolve({ filter: /^\.\/components\// }, toCompiledImport),
      },
    ],
  });
  writeFileSync(`${outfile}.LICENSES.txt`, formatBundledLicenses(metafile, repositoryRoot));
}

/** Copies the users' pages outside docs/. Those inside it come with the command's bundle. */
function copyLinkedPages() {
  const examples = readdirSync(join(repositoryRoot, "examples"))
    .map((name) => `examples/${name}/README.md`)
    .filter((page) => existsSync(join(repositoryRoot, page)));
  for (const page of ["SECURITY.md", "examples/README.md", ...examples]) {
    const text = relinkForPackage(page, readTextWithLf(join(repositoryRoot, page)));
    writeFileIfChanged(join(componentsDir, locateInPackage(page)), text);
  }
}

try {
  const compilers = ["esbuild", "typescript", "@swc/core"].map((name) => `node_modules/${name}`);
  assertMatchesLockfile(repositoryRoot, compilers);
  mkdirSync(distDir, { recursive: true });
  // Remove old output, whose source may be gone. The agent's and the command's bundles stay,
  // because they may be in use.
  for (const name of readdirSync(distDir)) {
    if (!/^(agent\.tar\.gz|cli)/.test(name)) rmSync(join(distDir, name), { recursive: true });
  }
  runNodeScript(join(repositoryRoot, "scripts", "build", "agent.mjs"));
  runNodeScript(join(repositoryRoot, "scripts", "build", "cli.mjs"));
  const tsc = createRequire(import.meta.url).resolve("typescript/lib/tsc.js");
  runNodeScript(tsc, "-p", componentsDir);
  await compileToCommonJs();
  pruneDeclarations();
  await compileStackProgram();
  copyLinkedPages();
  for (const name of ["boot.sh", "bastion.sh", "logins.py", "wait.py", "reach.mjs"]) {
    copyFileSync(join(repositoryRoot, "scripts/machine", name), join(distDir, name));
  }
} catch (error) {
  console.error(`package: ${error instanceof Error ? error.message : String(error)}`);
  process.exitCode = 1;
}
