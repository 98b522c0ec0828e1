/** Installs the client libraries. */

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { execa } from "execa";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { ensureGo } from "../../../lab/toolchain/go.ts";
import { logToStderr } from "../../../lab/toolchain/progress.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import type { Recipe } from "./page.ts";

/** How the text of a recipe is used. */
interface SshSession {
  /** What its file is called. */
  readonly file: string;
  readonly run: readonly [string, ...string[]];
  /**
   * Commands that install what the page names, in the client's folder; none for what every Debian
   * has.
   */
  readonly install?: (named: string) => string;
}

/** A project of Maven with one dependency, whose jars go to lib/. */
function maven(coordinates: string): string {
  const [group = "", artifact = "", version = ""] = coordinates.split(":");
  const own = "<groupId>shop</groupId><artifactId>shop</artifactId><version>1</version>";
  const needed = `<groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version>`;
  const pom = `<project><modelVersion>4.0.0</modelVersion>${own}<dependencies><dependency>${needed}</dependency></dependencies></project>`;
  const plugin = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1";
  return `echo '${pom}' >pom.xml && mvn -q -B ${plugin}:copy-dependencies -DoutputDirectory=lib`;
}

/** CoreDNS with one plugin; the others bring the libraries of three clouds. */
function coredns(named: string): string {
  const packages = ["coremain", "plugin/etcd"];
  const [module = "", version = ""] = named.split("@");
  const imports = `"${module}/coremain"; _ "${module}/plugin/etcd"`;
  return [
    `echo 'package main; import (${imports}); func main() { coremain.Run() }' >main.go`,
    "go mod init shop",
    `go get ${packages.map((each) => `${module}/${each}@${version}`).join(" ")}`,
    "go build -o coredns .",
  ].join(" && ");
}

const ways: Readonly<Record<string, SshSession>> = {
  node: {
    file: "shop.ts",
    run: [process.execPath, "shop.ts"],
    install: (named) => `cp ${join(repositoryRoot, "examples", "client")}/* . && ${named}`,
  },
  python: {
    file: "shop.py",
    run: [".venv/bin/python", "shop.py"],
    install: (named) => `python3 -m venv .venv && .venv/bin/${named}`,
  },
  go: {
    file: "main.go",
    run: ["./shop"],
    install: (named) => `go mod init shop && ${named} && go build -o shop .`,
  },
  java: { file: "Shop.java", run: ["java", "-cp", "lib/*", "Shop.java"], install: maven },
  curl: { file: "shop.sh", run: ["bash", "shop.sh"] },
  coredns: {
    file: "Corefile",
    run: ["./coredns", "-dns.port=1053"],
    install: coredns,
  },
  prometheus: {
    file: "prometheus.yml",
    run: [
      "usr/bin/prometheus",
      "--config.file=prometheus.yml",
      "--storage.tsdb.path=data",
      "--web.listen-address=127.0.0.1:9090",
    ],
    // Debian's package, without the service that it would start.
    install: () => "apt-get download prometheus && dpkg --extract prometheus_*.deb .",
  },
};

/** The variables with which a shell finds the lab's Go, on a host that has none. */
async function provideGoEnvironment(): Promise<Readonly<Record<string, string>>> {
  const { program, env } = await ensureGo(logToStderr);
  if (!isAbsolute(program)) return env;
  return { ...env, PATH: `${dirname(program)}:${process.env["PATH"] ?? ""}` };
}

/** Installs a client into a folder, as its user would. Returns the command that runs it. */
export async function install(
  name: string,
  recipe: Recipe,
  home: string,
): Promise<SshSession["run"]> {
  const way = ways[name];
  if (way === undefined) throw new Error(`docs/clients.md has ${name}, and no test runs it`);
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, way.file), recipe.program);
  if (way.install !== undefined) {
    await execa("bash", ["-c", way.install(recipe.install)], {
      cwd: home,
      env: await provideGoEnvironment(),
      stdin: "ignore",
      timeout: scaleDeadline(900_000),
    });
  }
  return way.run;
}
