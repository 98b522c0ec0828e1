/** Installs a test project's packages. */

import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { must, repository } from "../../lab/support.ts";

/** What a project has beside Pulumi and the component, and what installs it. */
export interface Packages {
  readonly manager: "npm" | "pnpm" | "yarn" | "yarn-classic" | "bun";
  readonly typescript: "5" | "6" | "none";
  /** Whether it has a ts-node of its own. */
  readonly tsNode: boolean;
}

/**
 * The package managers: where each lies among those that managers/ pins, and how it installs
 * without the packages' own scripts, which fetch what the lab has.
 */
export const managers: Readonly<
  Record<Packages["manager"], { readonly program?: string; readonly install: readonly string[] }>
> = {
  npm: { install: ["--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"] },
  pnpm: { program: ".bin/pnpm", install: ["--ignore-scripts"] },
  yarn: { program: "@yarnpkg/cli-dist/bin/yarn.js", install: ["--no-immutable"] },
  "yarn-classic": {
    program: "yarn/bin/yarn.js",
    install: ["--ignore-scripts", "--non-interactive"],
  },
  bun: { program: ".bin/bun", install: ["--ignore-scripts"] },
};

type Versions = Readonly<Record<string, string>>;

/** Puts a node_modules with these packages and the component into a folder. */
export type Installer = (packages: Packages, folder: string) => Promise<void>;

/** Installs from the registry, with the project's own package manager. */
export function installer(tarball: string, scratch: string): Installer {
  let others: Promise<string> | undefined;
  return async (packages, folder) => {
    const { program, install } = managers[packages.manager];
    const command =
      program === undefined ? "npm" : join(await (others ??= otherManagers(scratch)), program);
    mkdirSync(folder, { recursive: true });
    const dependencies = { ...templateVersions(packages), "etcd-cluster": `file:${tarball}` };
    const manifest = { name: "installed", private: true, license: "UNLICENSED", dependencies };
    writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
    // Yarn's default is Plug'n'Play, which Pulumi does not know.
    writeFileSync(join(folder, ".yarnrc.yml"), "nodeLinker: node-modules\n");
    const registry = await must("npm", ["config", "get", "registry"]);
    await must(command, ["install", ...install], {
      cwd: folder,
      env: {
        PATH: `${join(repository, "node_modules", ".bin")}:${process.env["PATH"] ?? ""}`,
        // Yarn does not read npm's settings.
        YARN_NPM_REGISTRY_SERVER: registry.stdout.trim(),
      },
      timeoutSeconds: 300,
    });
  };
}

/** Installs the package managers other than npm; returns their folder. */
export async function otherManagers(scratch: string): Promise<string> {
  const folder = join(scratch, "managers");
  cpSync(join(repository, "test/e2e/projects/managers"), folder, { recursive: true });
  await must("npm", ["ci", "--no-audit", "--no-fund", "--loglevel=error"], {
    cwd: folder,
    timeoutSeconds: 300,
  });
  return join(folder, "node_modules");
}

/**
 * What Pulumi's template writes into package.json, in the versions of this checkout; only the types
 * of Node are the template's own.
 */
function templateVersions({
  typescript,
  tsNode,
}: Pick<Packages, "typescript" | "tsNode">): Versions {
  const checkout = pinned("");
  return {
    ...pick(checkout, ["@pulumi/aws", "@pulumi/pulumi"]),
    "@types/node": "18.19.130",
    ...pick(pinned("test/e2e/projects"), typescript === "5" ? ["typescript"] : []),
    ...pick(checkout, typescript === "6" ? ["typescript"] : []),
    ...pick(checkout, tsNode ? ["ts-node"] : []),
  };
}

function pinned(folder: string): Versions {
  const { dependencies, devDependencies } = JSON.parse(
    readFileSync(join(repository, folder, "package.json"), "utf8"),
  ) as Readonly<Record<"dependencies" | "devDependencies", Versions | undefined>>;
  return { ...dependencies, ...devDependencies };
}

function pick(from: Versions, names: readonly string[]): Versions {
  return Object.fromEntries(names.map((name) => [name, from[name] ?? ""]));
}
