/**
 * Runs ESLint on the files that have not passed as they are now. ESLint's own cache is unsound for
 * rules that use types, because it overlooks changes in imported files.
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { ESLint } from "eslint";
import { execaSync } from "execa";
import ts from "typescript";
import { buildCacheFolder } from "../../lab/paths.ts";
import { computeCacheKey } from "../../lab/toolchain/cacheEntry.ts";

/** Each of these can change the result for any file. */
const settingsPatterns = ["eslint.config.*", "*tsconfig*.json", "*package*.json", "*.d.ts"];
/** It also matches in comments and strings, which only makes a key stricter. */
const importPattern = /\b(?:from|import)[\s(]*["']([^"'\s]+)["']/g;
const passedFolder = join(buildCacheFolder, "linted");

function listFiles(patterns: readonly string[]): string[] {
  const { stdout } = execaSync("git", ["ls-files", "-zco", "--exclude-standard", ...patterns]);
  return stdout.split("\0").filter(existsSync).sort();
}

/** For each file, a hash of the settings, of itself, and of all that it imports at any depth. */
function computeLintKeys(files: readonly string[]): Map<string, string> {
  const config = ts.readJsonConfigFile("tsconfig.json", (file) => readFileSync(file, "utf8"));
  const { options } = ts.parseJsonSourceFileConfigFileContent(config, ts.sys, process.cwd());
  const cache = ts.createModuleResolutionCache(process.cwd(), (name) => name, options);
  const sources = new Map<string, { hash: string; imports: string[] }>();
  const globals = listFiles(settingsPatterns);
  const pending = new Set([...files, ...globals]);
  for (const file of pending) {
    // The lockfile stands for the packages' contents. Any of them may declare globals.
    const text = file.includes("node_modules/") ? "" : readFileSync(file, "utf8");
    const isScript = !file.endsWith(".cjs") && !/^(import|export) /m.test(text);
    if (isScript || /^(declare (global|module)|\/\/\/ <)/m.test(text)) globals.push(file);
    const imports = [...text.matchAll(importPattern)].flatMap(([, name = ""]) => {
      const found = ts.resolveModuleName(name, resolve(file), options, ts.sys, cache);
      return found.resolvedModule ? [relative(".", found.resolvedModule.resolvedFileName)] : [];
    });
    sources.set(file, { hash: computeCacheKey([file, text]), imports });
    for (const each of imports) pending.add(each);
  }
  const hashWithImports = (roots: readonly string[]): string => {
    const reached = new Set(roots);
    for (const file of reached) sources.get(file)?.imports.forEach((each) => reached.add(each));
    return computeCacheKey([[...reached].map((file) => sources.get(file)?.hash).join()]);
  };
  const shared = hashWithImports(globals.sort());
  return new Map(files.map((file) => [file, shared + hashWithImports([file])]));
}

const files = listFiles(["*.ts", "*.[cm]ts", "*.tsx", "*.js", "*.[cm]js"]);
const keys = computeLintKeys(files);
const stale = [...keys].filter(([, key]) => !existsSync(join(passedFolder, key)));
if (stale.length > 0) {
  // typescript-eslint otherwise takes a caller of the API for an editor, and watches the files.
  process.env["TSESTREE_SINGLE_RUN"] = "true";
  const eslint = new ESLint({ warnIgnored: false });
  const results = await eslint.lintFiles(stale.map(([file]) => file));
  process.stdout.write(await (await eslint.loadFormatter()).format(results));
  process.exitCode = results.some(({ errorCount }) => errorCount > 0) ? 1 : 0;
  const faulty = results.filter((each) => each.messages.length > 0).map((each) => each.filePath);
  // A file that was edited during the run may have been read in either form.
  const keysAfter = computeLintKeys(files);
  mkdirSync(passedFolder, { recursive: true });
  for (const [file, key] of stale) {
    if (!faulty.includes(resolve(file)) && keysAfter.get(file) === key)
      writeFileSync(join(passedFolder, key), "");
  }
}
