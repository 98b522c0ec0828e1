/** Tests the npm package in every common kind of Pulumi project, and every way of installing it. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";

import { chosen } from "../../../scripts/build/testRunner/chosen.ts";
import { pack } from "./harness/packed.ts";
import { Workshop } from "./harness/workshop.ts";
import { InstallSite } from "./harness/installSite.ts";
import { installWays } from "./installWays.ts";
import { kinds } from "./kinds.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcd-projects-"));
let workshop: Promise<Workshop> | undefined;
let site: Promise<InstallSite> | undefined;
after(async () => {
  await (await workshop)?.remove();
  (await site)?.close();
  rmSync(scratch, { recursive: true });
});

const names = Object.keys({ ...kinds, ...installWays });
for (const name of chosen(names, process.env["PROJECT"] ?? "")) {
  const [kind, way] = [kinds[name], installWays[name]];
  if (kind !== undefined) {
    test(`${name}: a project that ${kind.about}`, async () => {
      workshop ??= pack(scratch).then((tarball) => Workshop.create(tarball));
      await (await workshop).check(name, kind);
    });
  }
  if (way !== undefined) {
    test(`${name}: ${way.about}`, async () => {
      site ??= InstallSite.create(scratch);
      await way.check((await site).createProject(name));
    });
  }
}
