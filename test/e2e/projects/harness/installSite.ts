/** Offers the working tree as a git repository and as a tarball, to projects outside the checkout. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo, type Server } from "node:net";
import { join } from "node:path";

import { must, repository, run, type Outcome } from "../../lab/support.ts";
import { managers, otherManagers, type Packages } from "./installation.ts";

/** The package, as the projects get it. */
interface PackageSources {
  readonly fileUrl: string;
  /** The same repository on loopback, because Yarn 4 takes no git URL without a host. */
  readonly hostUrl: string;
  readonly commit: string;
  readonly tarball: string;
  /** The agent that the tarball was packed with. */
  readonly agent: string;
}

/** An empty project. */
export interface InstallProject extends PackageSources {
  readonly folder: string;
  readonly runManager: (manager: Packages["manager"], ...args: string[]) => Promise<Outcome>;
}

/** Commits the working tree, so that changes count before they are committed. */
async function commitWorkingTree(origin: string): Promise<string> {
  const listed = await must("git", ["ls-files", "-co", "--exclude-standard"]);
  for (const path of listed.stdout.split("\n")) {
    if (existsSync(join(repository, path))) cpSync(join(repository, path), join(origin, path));
  }
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  for (const args of [["init"], ["add", "--all"], [...author, "commit", "--message=all"]])
    await must("git", args, { cwd: origin });
  return (await must("git", ["rev-parse", "HEAD"], { cwd: origin })).stdout;
}

async function serveRepositories(folder: string): Promise<Server> {
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    const args = ["daemon", "--inetd", "--export-all", `--base-path=${folder}`];
    spawn("git", args, { stdio: [socket, socket, "ignore"] }).on("exit", () => socket.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server;
}

export class InstallSite {
  readonly #scratch: string;
  readonly #server: Server;
  readonly #sources: PackageSources;
  #managersFolder: Promise<string> | undefined;

  private constructor(scratch: string, server: Server, sources: PackageSources) {
    this.#scratch = scratch;
    this.#server = server;
    this.#sources = sources;
  }

  /** Packs the tarball in a new clone, as the messages advise, and with `ignore-scripts`. */
  static async create(scratch: string): Promise<InstallSite> {
    const [origin, clone] = [join(scratch, "origin.git"), join(scratch, "clone")];
    const commit = await commitWorkingTree(origin);
    await must("git", ["clone", origin, clone]);
    const advice = "npm ci && npm run build && npm pack ./components";
    const env = { npm_config_ignore_scripts: "true", npm_config_prefer_offline: "true" };
    const { stdout } = await must("sh", ["-c", advice], { cwd: clone, env, timeoutSeconds: 600 });
    const server = await serveRepositories(scratch);
    return new InstallSite(scratch, server, {
      fileUrl: `git+file://${origin}`,
      hostUrl: `git://127.0.0.1:${(server.address() as AddressInfo).port}/origin.git`,
      commit,
      tarball: join(clone, stdout.split("\n").at(-1) ?? ""),
      agent: join(clone, "components/dist/agent.tar.gz"),
    });
  }

  createProject(name: string): InstallProject {
    const folder = join(this.#scratch, name);
    mkdirSync(folder);
    const manifest = { name, private: true, license: "UNLICENSED" };
    writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
    writeFileSync(join(folder, ".yarnrc.yml"), "nodeLinker: node-modules\n");
    const runManager: InstallProject["runManager"] = async (manager, ...args) => {
      const { program } = managers[manager];
      const command =
        program === undefined
          ? "npm"
          : join(await (this.#managersFolder ??= otherManagers(this.#scratch)), program);
      const env = {
        npm_config_prefer_offline: "true",
        // Yarn does not read npm's settings.
        YARN_NPM_REGISTRY_SERVER: (await must("npm", ["config", "get", "registry"])).stdout,
      };
      return run(command, args, { cwd: folder, env, timeoutSeconds: 600 });
    };
    return { ...this.#sources, folder, runManager };
  }

  close(): void {
    this.#server.close();
  }
}
