// Collects the licences of the packages in a bundle, which their terms require every copy to carry.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Lists the folders of the packages that have code in the output. */
export function listBundledPackages({ outputs }) {
  const folders = Object.values(outputs)
    .flatMap(({ inputs }) => Object.keys(inputs))
    .flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
  return [...new Set(folders)].sort();
}

/** Reads a package's licence and notice files. */
function readLicenseText(folder, { name, license }) {
  const texts = readdirSync(folder)
    .filter((file) => /^(licen[cs]e|copying|notice)/i.test(file))
    .sort()
    .map((file) => readFileSync(join(folder, file), "utf8").replaceAll("\r\n", "\n").trim());
  if (texts.length > 0) return texts.join("\n\n");
  // Unlike MIT's or BSD's, the text of this licence names no owner, so our own copy serves.
  if (license === "Apache-2.0") return "Apache License 2.0: see LICENSE in this package's root.";
  throw new Error(`${name} is bundled, but has no licence file`);
}

/**
 * Formats each distinct licence once, below the packages that have it.
 * @param {import("esbuild").Metafile} metafile
 * @param {string} root the folder that the metafile's paths start from
 * @returns {string}
 */
export function formatBundledLicenses(metafile, root) {
  const packagesByText = new Map();
  for (const path of listBundledPackages(metafile)) {
    const folder = join(root, path);
    const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const text = readLicenseText(folder, manifest);
    const packages = packagesByText.get(text) ?? new Set();
    packagesByText.set(text, packages.add(`== ${manifest.name} ${manifest.version}`));
  }
  return [...packagesByText]
    .map(([text, packages]) => `${[...packages].join("\n")}\n\n${text}\n`)
    .join("\n");
}
