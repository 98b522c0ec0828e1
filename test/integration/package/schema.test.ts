/** Tests the schema that Pulumi infers for other languages. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { servedComponents as served } from "../../../components/provider.ts";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";

/**
 * Pulumi's own reading of a component's types, which it does when a program in another language
 * asks for the package.
 */
interface Inference {
  readonly Analyzer: new (
    folder: string,
    name: string,
    manifest: unknown,
    components: ReadonlySet<string>,
  ) => {
    analyze(): { components: unknown; typeDefinitions: unknown; dependencies: unknown };
  };
  readonly generateSchema: (
    name: string,
    version: string,
    description: string,
    components: unknown,
    types: unknown,
    dependencies: unknown,
  ) => unknown;
}

const load = createRequire(import.meta.url);
const experimental = "@pulumi/pulumi/provider/experimental";
const { Analyzer } = load(`${experimental}/analyzer.js`) as Pick<Inference, "Analyzer">;
const { generateSchema } = load(`${experimental}/schema.js`) as Pick<Inference, "generateSchema">;
const golden = join(repositoryRoot, "components/schema.json");

test("Pulumi infers from the sources the schema that the package serves to other languages", () => {
  const folder = join(repositoryRoot, "components");
  const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as {
    name: string;
    version: string;
    description: string;
  };
  const { name, version, description } = manifest;
  const found = new Analyzer(folder, name, manifest, new Set(Object.keys(served))).analyze();
  const { components, typeDefinitions, dependencies } = found;
  const schema = generateSchema(
    name,
    version,
    description,
    components,
    typeDefinitions,
    dependencies,
  );
  const text = `${JSON.stringify(schema, undefined, 2)}\n`;
  if (process.env["UPDATE_GOLDEN"] === "1") writeFileSync(golden, text);
  assert.equal(text, readFileSync(golden, "utf8"));
});
