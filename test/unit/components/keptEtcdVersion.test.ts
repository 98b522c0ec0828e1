/** Tests which etcd version a new cluster gets, and which a running one keeps. */

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import * as pulumi from "@pulumi/pulumi";

import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import type { EtcdClusterArgs } from "../../../components/index.ts";
import { publishedArchiveHashes } from "../../../components/plan/machine/releases.ts";
import { members, run, runs } from "./earlierRun.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

describe("etcd's version", () => {
  const divergenceWarning: unknown = expect.stringMatching(/on etcd 3\.6, .* members diverge/);
  const asked = async (
    remembered: Parameters<typeof run>[1],
    args: Partial<EtcdClusterArgs> = {},
  ) => {
    const warnings: string[] = [];
    const warn = jest.spyOn(pulumi.log, "warn").mockImplementation((text) => {
      warnings.push(text);
      return Promise.resolve();
    });
    const { refusal, installed } = await run(args, remembered);
    warn.mockRestore();
    return { refusal, installed, warnings };
  };

  test("a running cluster keeps its own, gets a warning below the floor, and fetches the archive of that version", async () => {
    const { refusal, installed, warnings } = await asked(runs.last);
    expect(refusal).toBe("");
    expect(installed).toEqual(["3.6.14"]);
    expect(warnings).toEqual([
      divergenceWarning,
      expect.stringMatching(
        /^etcdVersion is 3\.6\.14: the oldest recommended patch of 3\.6 is 3\.6\.17/,
      ),
    ]);
  });

  test("with access control, it is warned that the version it keeps leaks", async () => {
    const { refusal, warnings } = await asked(runs.last, {
      accessControl: { enabled: true, users: { app: [{ prefix: "/app/", access: "read" }] } },
    });
    expect(refusal).toBe("");
    expect(warnings).toContainEqual(expect.stringMatching(/is 3\.6\.14: .* other prefixes/));
  });

  test("it gets another one when that is asked for", async () => {
    const { installed, warnings } = await asked(runs.last, { etcdVersion: "3.6.17" });
    expect([installed, warnings]).toEqual([["3.6.17"], [divergenceWarning]]);
    const upgraded = await asked(runs.last, { etcdVersion: "3.7.3" });
    expect(upgraded).toEqual({ refusal: "", installed: ["3.7.3"], warnings: [] });
  });

  // Earlier versions did not remember it then; their default was below today's floor.
  test.each([
    ["3.7.2", undefined, "3.7.2", 1],
    [undefined, undefined, "3.6.14", 2],
    [undefined, "3.6.14", "3.6.14", 2],
    ["3.6.17", undefined, "3.6.17", 1],
  ])(
    "after a first run that failed with %s, and %s asked for: %s",
    async (begun, etcdVersion, wanted, count) => {
      const remembered = {
        "etcd-cluster:index:Begun": { run: 1, etcdVersion: begun },
        "etcd-cluster:index:Places": { members },
      };
      const { refusal, installed, warnings } = await asked(remembered, { etcdVersion });
      expect([refusal, installed, warnings.length]).toEqual(["", [wanted], count]);
    },
  );

  test("a new cluster has the default; with the default of an earlier release it gets the warning", async () => {
    expect(await asked({})).toEqual({ refusal: "", installed: [defaultEtcdVersion], warnings: [] });
    expect(await asked({}, { etcdVersion: "3.6.14" })).toEqual(await asked(runs.last));
  });

  test.each([
    [{ sha256: publishedArchiveHashes["etcd-v3.6.17-linux-amd64.tar.gz"] }, "3.6.17"],
    [{ url: "https://mirror.example/etcd-v3.6.17-linux-amd64.tar.gz" }, "3.6.17"],
    [
      { url: "https://mirror.example/etcd.tar.gz", sha256: "0".repeat(64) },
      "3.6.17, from another archive",
    ],
  ])("a new cluster with the archive %j and no version runs %s", async (etcd, installed) => {
    expect(await asked({}, { artifacts: { etcd } })).toEqual({
      refusal: "",
      installed: [installed],
      warnings: [divergenceWarning],
    });
  });

  test.each([
    ["3.6.17", "-czf", [divergenceWarning]],
    ["3.7.3", "-czf", []],
    ["3.7.3", "-cf", []],
  ])(
    "a local archive with the folder of %s (tar %s) gives that",
    async (version, how, warnings) => {
      const folder = mkdtempSync(join(tmpdir(), "etcd-archive-"));
      try {
        const [top, path] = [`etcd-v${version}-linux-amd64`, join(folder, "etcd.tar.gz")];
        mkdirSync(join(folder, top));
        writeFileSync(join(folder, top, "etcd"), randomBytes(100_000));
        execFileSync("tar", [how, path, "-C", folder, top]);
        const args = { artifacts: { etcd: { path } } };
        const installed = [`${version}, from another archive`];
        expect(await asked({}, args)).toEqual({ refusal: "", installed, warnings });
        expect((await asked(runs.last, args)).installed).toEqual(["3.6.14, from another archive"]);
      } finally {
        rmSync(folder, { recursive: true });
      }
    },
  );

  test("the hash of another release than the one that runs is refused", async () => {
    const sha256 = publishedArchiveHashes["etcd-v3.6.17-linux-amd64.tar.gz"];
    const { refusal } = await asked(runs.last, { artifacts: { etcd: { sha256 } } });
    expect(refusal).toMatch(/this is the hash of etcd-v3.6.17.*, but etcd-v3.6.14.* is needed/);
  });
});
