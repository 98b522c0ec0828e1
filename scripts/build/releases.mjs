// Adds an etcd or Node release to components/plan/machine/releases.ts, with the hashes that its
// publisher lists.
// Usage: node scripts/build/releases.mjs etcd|node <version> [--from <origin>] [--table <file>]
// --from downloads the list from a mirror; --table edits another file.
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import { importTypeScript } from "./package/importTypeScript.mjs";

const repositoryRoot = resolve(dirname(fileURLToPath(import.meta.url)), "..", "..");

/** Looks up these files' hashes in a list in sha256sum's format. */
function findPublishedHashes(list, files) {
  const sums = new Map(
    list.split("\n").map((line) => {
      const [, sum, file] = /^([0-9a-f]{64}) [ *](\S+)$/.exec(line.trim()) ?? [];
      return [file, sum];
    }),
  );
  return files.map((file) => {
    const sum = sums.get(file);
    if (sum === undefined) throw new Error(`the publisher's list has no ${file}`);
    return [file, sum];
  });
}

/**
 * Adds a hash to the table's source, above the same program's others. Throws if the table has
 * another hash for the file.
 */
function addHashToTable(table, [file, sum]) {
  const [before, known] = new RegExp(`(?:  // .*\n)?  "${file}":\\s+"(\\w+)",\n`).exec(table) ?? [];
  if (known !== undefined && known !== sum) {
    throw new Error(`the table has ${known} for ${file}, and the publisher ${sum}: one is wrong`);
  }
  const entry = `  "${file}":\n    "${sum}",\n`;
  if (before !== undefined) return table.replace(before, entry);
  const [program] = file.split("-");
  return table.replace(new RegExp(`(?:  // .*\n)?  "${program}-`), (first) => entry + first);
}

async function addReleaseHashes() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      from: { type: "string" },
      table: {
        type: "string",
        default: join(repositoryRoot, "components/plan/machine/releases.ts"),
      },
    },
  });
  const [program = "", version = ""] = positionals;
  const { releaseLocators } = await importTypeScript("components/plan/machine/artifacts.ts");
  if (!Object.hasOwn(releaseLocators, program) || !/^\d+\.\d+\.\d+$/.test(version)) {
    throw new Error("which one? for example: node scripts/build/releases.mjs etcd 3.6.18");
  }
  const wanted = ["arm64", "amd64"].map((architecture) =>
    releaseLocators[program](architecture, version),
  );
  const { pathname, origin } = new URL(wanted[0].sumsUrl);
  const response = await fetch(new URL(pathname, values.from ?? origin));
  if (!response.ok) throw new Error(`${response.url} answers ${response.status}`);
  const sums = findPublishedHashes(
    await response.text(),
    wanted.map(({ file }) => file),
  );
  writeFileSync(values.table, sums.reduce(addHashToTable, readFileSync(values.table, "utf8")));
  console.log(sums.map(([file, sum]) => `${sum}  ${file}`).join("\n"));
}

addReleaseHashes().catch((error) => {
  console.error(error.cause?.message ?? error.message);
  process.exitCode = 1;
});
