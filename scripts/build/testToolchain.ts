/** Builds what the integration tests run, because their network namespaces allow no downloads. */

import { prepareProviderArguments } from "../../lab/providers/launch.ts";
import {
  ensureEtcdBuilt,
  ensureHistoryChecker,
  etcdGoModules,
  type EtcdVersion,
} from "../../lab/toolchain/artifacts.ts";
import { ensurePulumiCli } from "../../lab/toolchain/engine.ts";
import { ensureMotoInstalled } from "../../lab/toolchain/moto.ts";
import { ensureNpmInstalled, oldNpmVersions } from "../../lab/toolchain/oldNpm.ts";
import { logToStderr } from "../../lab/toolchain/progress.ts";
import { ensurePromtoolInstalled } from "../../lab/toolchain/promtool.ts";

await Promise.all([
  ensurePulumiCli(logToStderr),
  ...(Object.keys(etcdGoModules) as EtcdVersion[]).map((version) =>
    ensureEtcdBuilt(version, logToStderr),
  ),
  process.env["ALL_REPETITIONS"] === "1" && ensureHistoryChecker(logToStderr),
  ensureMotoInstalled(logToStderr),
  ...oldNpmVersions.map((version) => ensureNpmInstalled(version, logToStderr)),
  ensurePromtoolInstalled(logToStderr),
  prepareProviderArguments("aws", logToStderr),
  prepareProviderArguments("tls", logToStderr),
]);
