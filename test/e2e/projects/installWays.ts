/** The ways of installing the package. Each gives the tested package, or says what to do. */

import assert from "node:assert/strict";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { must, run, type Outcome } from "../lab/support.ts";
import type { Packages } from "./harness/installation.ts";
import type { InstallProject } from "./harness/installSite.ts";

export interface InstallWay {
  readonly about: string;
  readonly check: (project: InstallProject) => Promise<void>;
}

const command = "node_modules/.bin/etcd-cluster";
const namedImport = ["--input-type=module", "-e", 'import { EtcdCluster } from "etcd-cluster"'];

function assertSucceeded({ code, stdout, stderr }: Outcome): void {
  assert.equal(code, 0, stdout + stderr);
}

function assertFailed({ code, stdout, stderr }: Outcome, message: RegExp): void {
  assert.match(stdout + stderr, message);
  assert.equal(code, 1);
}

/** @param dist the path of `dist` in the installed package */
async function assertTestedPackage({ folder, agent }: InstallProject, dist: string): Promise<void> {
  await must(join(folder, command), ["--version"], { cwd: folder });
  await must(process.execPath, namedImport, { cwd: folder });
  const installed = readFileSync(join(folder, "node_modules/etcd-cluster", dist, "agent.tar.gz"));
  assert.ok(installed.equals(readFileSync(agent)), "the agents differ");
}

async function assertSaysNotBuilt({ folder }: InstallProject): Promise<void> {
  const message = /etcd-cluster is not built: .*\nInstall the tarball instead/;
  assertFailed(await run(join(folder, command), ["status"], { cwd: folder }), message);
  assertFailed(await run(process.execPath, namedImport, { cwd: folder }), message);
}

const refusal = /differ from package-lock\.json: .* Install the tarball instead/;

function buildTarballWay(manager: Packages["manager"], ...options: string[]): InstallWay {
  return {
    about: "the tarball needs no script",
    check: async (project) => {
      // Neither Yarn installs peer dependencies.
      const packages = [
        `etcd-cluster@file:${project.tarball}`,
        "@pulumi/pulumi@3",
        "@pulumi/aws@7",
      ];
      assertSucceeded(await project.runManager(manager, "add", ...options, ...packages));
      await assertTestedPackage(project, "dist");
    },
  };
}

export const installWays: Readonly<Record<string, InstallWay>> = {
  "tarball-npm": buildTarballWay("npm", "--ignore-scripts"),
  "tarball-pnpm": buildTarballWay("pnpm", "--ignore-scripts"),
  "tarball-yarn": buildTarballWay("yarn", "--mode=skip-build"),
  "tarball-yarn1": buildTarballWay("yarn-classic", "--ignore-scripts"),
  "tarball-bun": buildTarballWay("bun", "--ignore-scripts"),
  "git-npm": {
    about: "npm builds the tarball's agent",
    check: async (project) => {
      assertSucceeded(await project.runManager("npm", "add", "--allow-git=root", project.fileUrl));
      await assertTestedPackage(project, "components/dist");
    },
  },
  "git-npm-no-scripts": {
    about: "with ignore-scripts, the package says that it is not built",
    check: async (project) => {
      writeFileSync(join(project.folder, ".npmrc"), "allow-git=root\n");
      assertSucceeded(await project.runManager("npm", "add", "--ignore-scripts", project.fileUrl));
      await assertSaysNotBuilt(project);
    },
  },
  "git-pnpm": {
    about: "pnpm asks for permission, and then builds the tarball's agent",
    check: async (project) => {
      const { folder, fileUrl, commit, runManager } = project;
      assertFailed(await runManager("pnpm", "add", fileUrl), /allowBuilds/);
      const allowBuilds = {
        [`etcd-cluster@${fileUrl}#${commit}`]: true,
        "@pulumi/command": false,
        protobufjs: false,
      };
      writeFileSync(join(folder, "pnpm-workspace.yaml"), JSON.stringify({ allowBuilds }));
      assertSucceeded(await runManager("pnpm", "add", fileUrl));
      await assertTestedPackage(project, "components/dist");
    },
  },
  "git-yarn": {
    about: "Yarn 4 asks for permission, and then builds the tarball's agent",
    check: async (project) => {
      const { folder, hostUrl, runManager } = project;
      const args = ["add", `etcd-cluster@${hostUrl}`, "@pulumi/pulumi@3", "@pulumi/aws@7"];
      assertFailed(await runManager("yarn", ...args), /approvedGitRepositories/);
      appendFileSync(join(folder, ".yarnrc.yml"), `approvedGitRepositories: ["${hostUrl}"]\n`);
      assertSucceeded(await runManager("yarn", ...args));
      await assertTestedPackage(project, "components/dist");
    },
  },
  "git-yarn1": {
    about: "Yarn 1 ignores the lockfile, so the build refuses",
    check: async ({ fileUrl, runManager }) => {
      assertFailed(await runManager("yarn-classic", "add", fileUrl), refusal);
    },
  },
  "git-bun": {
    about: "Bun runs no build, and a trusted one refuses",
    check: async (project) => {
      assertSucceeded(await project.runManager("bun", "add", `etcd-cluster@${project.fileUrl}`));
      await assertSaysNotBuilt(project);
      assertFailed(await project.runManager("bun", "pm", "trust", "etcd-cluster"), refusal);
    },
  },
};
