/** Tests how `etcd-cluster accept` recognises killed runs. */

import { stringify } from "yaml";
import {
  parsePastRun,
  findReasonToSkipCleanup,
  type CleanupEnvironment,
} from "../../../scripts/accept/pastRuns.ts";
import { buildInitialStackConfig } from "../../../scripts/accept/settings.ts";

const cluster = "accept-0123abcd";
const owner = { host: "laptop", pid: 4711, started: "boot-1 180284" };
const settings = buildInitialStackConfig({
  cluster,
  owner,
  region: "eu-west-1",
  account: "012345678901",
  zones: [],
  adminCidrs: [],
});
const text = (more: object = {}): string => stringify({ config: { ...settings, ...more } });

test("a run's settings say which process it belongs to, and whether it has resources in AWS", () => {
  const run = { cluster, region: "eu-west-1", account: "012345678901", owner };
  expect(parsePastRun(cluster, text())).toEqual({ ...run, isEmpty: true });
  expect(parsePastRun(cluster, text({ "accept:stack": "used" }))).toEqual({
    ...run,
    isEmpty: false,
  });
});

test.each(["", "config: {}", text({ "accept:owner": undefined })])(
  "settings without this are refused: %j",
  (settingsText) => {
    expect(() => parsePastRun(cluster, settingsText)).toThrow(
      "Pulumi.accept-0123abcd.yaml does not name its owner",
    );
  },
);

const here: CleanupEnvironment = {
  account: "012345678901",
  host: "laptop",
  startOf: () => undefined,
};

test.each<[string, Partial<CleanupEnvironment>, boolean, RegExp | undefined]>([
  ["its process is gone", {}, false, undefined],
  ["its process lives", { startOf: () => owner.started }, false, /still runs, as process 4711$/],
  ["it lives, whatever the settings claim", { startOf: () => owner.started }, true, /still runs/],
  ["another process has its number", { startOf: () => "boot-2 180284" }, false, undefined],
  [
    "it was begun elsewhere",
    { host: "server" },
    false,
    /on laptop .*--clean --run accept-0123abcd$/,
  ],
  ["it was begun elsewhere, and is dead for certain", { host: "server" }, true, undefined],
  [
    "it is in another account",
    { account: "999999999999" },
    true,
    /account 012345678901, .* 999999999999/,
  ],
])("%s", (_, difference, isNamed, reason) => {
  const found = findReasonToSkipCleanup(
    parsePastRun(cluster, text()),
    { ...here, ...difference },
    isNamed,
  );
  if (reason === undefined) expect(found).toBeUndefined();
  else expect(found).toMatch(reason);
});
