/** Tests the copies of the default etcd and Node versions, which `npm run generate` rewrites. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import { agentNodeVersion } from "../../../components/plan/machine/artifacts.ts";
import { root } from "./files.ts";

test.each([
  ["docs/upgrades.md", defaultEtcdVersion, /(?<=\| the default, )[\d.]+/g],
  ["docs/upgrades.md", agentNodeVersion, /(?<=Node on the machines +\| )[\d.]+/g],
  ["docs/runbooks/changes.md", defaultEtcdVersion, /(?<=etcdVersion(: "|[ =]))3\.7\.\d+/g],
  // The lab's machines get the checkout's Node, so it must be the one that AWS's machines get.
  ["tools/node/package.json", agentNodeVersion, /(?<="node-linux-\w+": ")[\d.]+/g],
])("%s names %s", (file, version, copies) => {
  const readText = () => readFileSync(join(root, file), "utf8");
  const updated = readText().replaceAll(copies, version);
  if (process.env["UPDATE_GOLDEN"] === "1" && updated !== readText())
    writeFileSync(join(root, file), updated);
  expect(new Set(readText().match(copies))).toEqual(new Set([version]));
});
