/** Takes the features that the lab never runs out of a copy of Pulumi's sources. */

import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

export const pulumiGoModule = "github.com/pulumi/pulumi/pkg/v3";

const stubsFolder = join(import.meta.dirname, "../../tools/pulumi/_stubs");

/** The Go packages that the stubs' package `leftout` replaces. docs/lab.md lists their features. */
const leftOutPackages = [
  ...["cloud", "do", "env", "insights", "neo", "org", "trace"].map(
    (name) => `${pulumiGoModule}/cmd/pulumi/${name}`,
  ),
  ...["authhelpers", "backend/diy/postgres", "cmd/esc/cli", "secrets/cloud"].map(
    (name) => `${pulumiGoModule}/${name}`,
  ),
  ...["azureblob", "gcsblob", "s3blob"].map((name) => `gocloud.dev/blob/${name}`),
  "github.com/aws/aws-sdk-go-v2/service/s3",
  "github.com/charmbracelet/glamour",
];

/** Lists the files that are not Go's tests or their data, by absolute path. */
function listSourceFiles(folder: string): string[] {
  return globSync("**", {
    cwd: folder,
    withFileTypes: true,
    exclude: ({ name }) => name === "testdata",
  })
    .filter((entry) => entry.isFile() && !entry.name.endsWith("_test.go"))
    .map(({ parentPath, name }) => join(parentPath, name))
    .sort();
}

/** What determines the changes to Pulumi's sources, as inputs for a cache key. */
export function listStubInputs(): ({ file: string } | string)[] {
  return [...leftOutPackages, ...listSourceFiles(stubsFolder).map((file) => ({ file }))];
}

function redirectImports(source: string): string {
  return source.replace(
    /^\t(?:(\w+) )?"([^"\n]+)"(?=$| +\/\/)/gm,
    (line, alias: string | undefined, path: string) =>
      leftOutPackages.includes(path)
        ? `\t${alias ?? basename(path)} "${pulumiGoModule}/leftout"`
        : line,
  );
}

/** Writes Pulumi's module with the stubs over it. Go's `-overlay` excludes downloaded modules. */
export function copySourcesWithStubs(original: string, copy: string): void {
  for (const folder of [original, stubsFolder]) {
    for (const file of listSourceFiles(folder)) {
      const target = join(copy, file.slice(folder.length));
      const bytes = readFileSync(file);
      mkdirSync(dirname(target), { recursive: true });
      writeFileSync(target, file.endsWith(".go") ? redirectImports(bytes.toString()) : bytes);
    }
  }
}
