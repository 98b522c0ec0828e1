/** Reads the links and licences of a package. */

import { execFileSync } from "node:child_process";
import { dirname, join } from "node:path";
import { listLinkedFiles, readPage } from "../../support/markdown.ts";

/** Lists the relative links in the pages among `files` that lead to none of those files. */
export function listDeadLinks(root: string, files: readonly string[]): string[] {
  const pages = files.filter((path) => path.endsWith(".md")).map((path) => readPage(root, path));
  const targets = new Set([
    ...files,
    ...files.map((path) => dirname(path)),
    ...pages.flatMap(({ path, anchors }) => anchors.map((anchor) => `${path}#${anchor}`)),
  ]);
  return pages.flatMap(({ path, links }) =>
    links
      .filter((link) => !/^(https?|mailto):/.test(link))
      .filter(
        (link) => !targets.has(link.startsWith("#") ? path + link : join(dirname(path), link)),
      )
      .map((link) => `${path}: ${link}`),
  );
}

/** Lists the pages among `files` that a reader reaches from the README by links. */
export function listReachablePages(root: string, files: readonly string[]): string[] {
  const reached = new Set(["README.md"]);
  for (const page of reached) {
    for (const file of listLinkedFiles(root, page))
      if (file.endsWith(".md") && files.includes(file)) reached.add(file);
  }
  return [...reached];
}

/** Lists the files that npm takes from a built checkout when it installs from a git URL. */
export function listGitInstallFiles(checkout: string): string[] {
  const args = ["pack", "--dry-run", "--ignore-scripts", "--json"];
  const stdout = execFileSync("npm", args, { cwd: checkout, encoding: "utf8" });
  const packages = JSON.parse(stdout) as Record<string, { files: { path: string }[] }>;
  return Object.values(packages).flatMap(({ files }) => files.map(({ path }) => path));
}

/** Unless it minifies, esbuild puts each module's path in a comment above its code. */
export function listPackagesInCode(code: string): string[] {
  const modules = code.matchAll(/^\/\/ \S*node_modules\/((?:@[^/]+\/)?[^/]+)/gm);
  return [...new Set([...modules].map(([, name = ""]) => name))].sort();
}

export function listLicensedPackages(licenses: string): string[] {
  return [...new Set(licenses.match(/(?<=^== )\S+/gm))].sort();
}
