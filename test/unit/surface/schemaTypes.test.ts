/** Compares the types in `schema.json`, from which Pulumi generates SDKs, with their snapshot. */

import { readFileSync } from "node:fs";
import { join } from "node:path";

import { root } from "../docs/files.ts";
import { expectGoldenList } from "./goldenList.ts";

interface Field {
  readonly type?: string;
  readonly $ref?: string;
  readonly plain?: boolean;
  readonly items?: Field;
  readonly additionalProperties?: Field;
}

interface Owner {
  readonly properties?: Record<string, Field>;
  readonly required?: string[];
  readonly inputProperties?: Record<string, Field>;
  readonly requiredInputs?: string[];
}

const dropPrefix = (token: string): string => token.replace(/^.*:/, "");

function formatType({ type, $ref = "", plain, items, additionalProperties }: Field): string {
  const inner = items ?? additionalProperties;
  const name = `${plain === true ? "plain " : ""}${type ?? dropPrefix($ref)}`;
  return inner === undefined ? name : `${name} of ${formatType(inner)}`;
}

function listFields(owner: string, fields: Owner["properties"], required: string[] = []): string[] {
  return Object.entries(fields ?? {}).map(
    ([name, field]) =>
      `${owner}.${name}${required.includes(name) ? "" : "?"}: ${formatType(field)}`,
  );
}

test("the schema's fields, their types, and which are plain or required", () => {
  const { resources, types } = JSON.parse(
    readFileSync(join(root, "components/schema.json"), "utf8"),
  ) as Record<"resources" | "types", Record<string, Owner>>;
  const lines = Object.entries({ ...resources, ...types }).flatMap(([token, owner]) => [
    ...listFields(dropPrefix(token), owner.properties, owner.required),
    ...listFields(`${dropPrefix(token)}(2)`, owner.inputProperties, owner.requiredInputs),
  ]);
  expectGoldenList("schema", lines);
});
