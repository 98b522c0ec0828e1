/** Tests that docs/upgrades.md names the supported versions. */

import { readFileSync } from "node:fs";
import { join } from "node:path";

import {
  checkEtcdVersionRecommended,
  classifyVersionChange,
  checkEtcdVersionSupported,
} from "../../../components/contract/limits/etcdVersions.ts";

const root = join(import.meta.dirname, "../../..");
const page = readFileSync(join(root, "docs/upgrades.md"), "utf8");

/** `| 3.6 | 3.6.17 | 3.6.14 | 3.5.32 | …` */
const rows = [...page.matchAll(/^\| (3\.\d+) +\| (\S+) +\| (\S+) +\| (\S+) +\|/gm)].map(
  ([, minor = "", floor = "", oldest = "", from = ""]) => ({ minor, floor, oldest, from }),
);

const patchBefore = (version: string): string =>
  version.replace(/\d+$/, (patch) => String(Number(patch) - 1));

describe("docs/upgrades.md", () => {
  test("has a row for each minor that is run, and no other", () => {
    expect(rows.map(({ minor }) => minor)).toEqual(["3.5", "3.6", "3.7"]);
    const run = Array.from({ length: 10 }, (_, minor) => `3.${minor}`).filter(
      (minor) => checkEtcdVersionSupported(`${minor}.99`) === undefined,
    );
    expect(run).toEqual(rows.map(({ minor }) => minor));
  });

  test.each(rows)("$minor: its floor is $floor, and $oldest runs", ({ minor, floor, oldest }) => {
    expect(floor.startsWith(`${minor}.`)).toBe(true);
    expect(checkEtcdVersionRecommended(floor)).toBeUndefined();
    expect(checkEtcdVersionRecommended(patchBefore(floor))).toBeDefined();
    expect(checkEtcdVersionSupported(oldest)).toBeUndefined();
    expect(checkEtcdVersionSupported(patchBefore(oldest))).toBeDefined();
  });

  test.each(rows.slice(1))("$minor may come from $from", ({ floor, from }) => {
    expect(classifyVersionChange(from, floor)).toBe("up");
    expect(classifyVersionChange(patchBefore(from), floor)).toMatchObject({
      rule: expect.anything() as string,
    });
  });

  test("names the oldest supported Pulumi SDK", () => {
    const { peerDependencies } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
      peerDependencies: Record<string, string>;
    };
    expect(page).toMatch(
      new RegExp(`@pulumi/pulumi\` +\\| ${peerDependencies["@pulumi/pulumi"]?.slice(1)} `),
    );
  });
});
