/** Tests the cost estimate of `etcd-cluster accept`. */

import { estimateRunCostUsd } from "../../../scripts/accept/estimate.ts";
import { configChangesByStep, buildInitialStackConfig } from "../../../scripts/accept/settings.ts";
import { parseStackConfig } from "../../../config.ts";

const request = {
  cluster: "accept-0123abcd",
  region: "eu-central-1",
  account: "012345678901",
  owner: { host: "here", pid: 7, started: "today" },
  zones: ["eu-central-1a", "eu-central-1b", "eu-central-1c"],
  adminCidrs: ["192.0.2.7/32"],
};

/** The program's own reading of settings, as Pulumi hands them over. */
function read(settings: Readonly<Record<string, unknown>>) {
  const texts = Object.entries(settings).map(([key, value]) => [
    key,
    typeof value === "string" ? value : JSON.stringify(value),
  ]);
  return parseStackConfig(Object.fromEntries(texts) as Record<string, string>, () => "");
}

test("the program takes the settings of every step", () => {
  let settings = buildInitialStackConfig(request);
  expect(read(settings).problems).toEqual([]);
  for (const change of Object.values(configChangesByStep)) {
    settings = { ...settings, ...change };
    expect(read(settings).problems).toEqual([]);
  }
});

test("a run costs about a dollar", () => {
  expect(estimateRunCostUsd()).toBe(1);
});
