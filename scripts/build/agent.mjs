// Builds components/dist/agent.tar.gz: the bundled agent, etcd3's proto files and the systemd
// units. npm runs this script with the host's Node, so it is plain JavaScript.
// Usage: node scripts/build/agent.mjs [OUTPUT]
import { join, resolve } from "node:path";
import { buildReproducibleTarGz } from "./package/archive.mjs";
import {
  bundleProgram,
  readFolderFiles,
  repositoryRoot,
  readTextWithLf,
  writeFileIfChanged,
} from "./package/bundle.mjs";
import { importTypeScript } from "./package/importTypeScript.mjs";

const agentEntryPoint = join(repositoryRoot, "scripts", "agent", "main.ts");
const systemdUnitsDir = join(repositoryRoot, "scripts/machine/systemd");
const agentArchivePath = resolve(
  process.argv[2] ?? join(repositoryRoot, "components", "dist", "agent.tar.gz"),
);

try {
  const { agentScripts, sourcesFile, sourcesHash } = await importTypeScript(
    "scripts/program/agentSources.ts",
  );
  const sources = sourcesHash(repositoryRoot);
  const { "LICENSES.txt": licenses, ...program } = await bundleProgram({
    entryPoints: [agentEntryPoint],
    entryNames: "agent",
    target: "node24",
  });
  const archive = await buildReproducibleTarGz({
    ...program,
    ...readFolderFiles(systemdUnitsDir, "systemd"),
    ...Object.fromEntries(
      agentScripts.map((name) => [name, readTextWithLf(join(systemdUnitsDir, "..", name))]),
    ),
  });
  writeFileIfChanged(agentArchivePath, archive);
  if (process.argv[2] === undefined) {
    writeFileIfChanged(`${agentArchivePath}.LICENSES.txt`, licenses);
    writeFileIfChanged(join(repositoryRoot, sourcesFile), sources);
  }
} catch (error) {
  // One line is enough, because esbuild has already printed the error and its location.
  console.error(`agent: ${String(error?.message ?? error).split("\n", 1)[0]}`);
  process.exitCode = 1;
}
