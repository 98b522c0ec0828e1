/** Tests the settings that docs/production.md and the comments of Pulumi.prod.yaml suggest. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { parse } from "yaml";

import type { EtcdClusterArgs } from "../../../components/index.ts";
import { resolveClusterOptions } from "../../../components/plan/settings/options.ts";
import { parseStackConfig } from "../../../config.ts";
import { minimalArgs, recordCluster } from "../../support/cluster.ts";
import { root } from "./files.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const warn = jest.spyOn(pulumi.log, "warn").mockResolvedValue();
beforeEach(() => warn.mockClear());

const sshPublicKey =
  "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";

const readText = (path: string): string => readFileSync(join(root, path), "utf8");

test("the most cautious settings are valid together, and do what the page says", async () => {
  const section = /^## The most cautious settings$(.*?)^## /ms.exec(readText("docs/production.md"));
  const cells = section?.[1]?.match(/(?<=^\| `)[^`]+/gm) ?? [];
  // These object literals are YAML too.
  const args = parse(cells.join("\n")) as Partial<EtcdClusterArgs>;
  await recordCluster(args);
  expect(warn.mock.calls).toEqual([]);
  expect(resolveClusterOptions("etcd", { ...minimalArgs, ...args })).toMatchObject({
    recovery: { mode: "manual" },
    backup: { journalSeconds: 0, everyMinutes: 15 },
  });
});

test("Pulumi.prod.yaml is valid with the settings in its comments", async () => {
  const text = readText("Pulumi.prod.yaml")
    .replaceAll("# etcd-cluster:", "etcd-cluster:")
    .replace("ssh-ed25519 AAAA…", sshPublicKey);
  const entries = Object.entries((parse(text) as { config: object }).config).map(
    ([key, value]): [string, string] => [
      key,
      typeof value === "string" ? value : JSON.stringify(value),
    ],
  );
  const { config, problems } = parseStackConfig(Object.fromEntries(entries), () => "");
  expect(problems).toEqual([]);
  expect(config.args.backup?.secondRegion).toBe("eu-west-1");
  await recordCluster(config.args);
  expect(warn.mock.calls).toEqual([]);
});
