/** Tests the npm package in every common kind of Pulumi project. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { chosen } from "../../../scripts/build/testRunner/chosen.ts";
import { pack } from "./harness/packed.ts";
import { Workshop } from "./harness/workshop.ts";
import { kinds } from "./kinds.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcd-projects-"));
let workshop: Workshop;
before(async () => {
  workshop = await Workshop.create(await pack(scratch));
});
after(async () => {
  await workshop.remove();
  rmSync(scratch, { recursive: true });
});

for (const name of chosen(Object.keys(kinds), process.env["PROJECT"] ?? "")) {
  const kind = kinds[name];
  if (kind === undefined) continue;
  test(`${name}: a project that ${kind.about}`, () => workshop.check(name, kind));
}
