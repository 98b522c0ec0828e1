/**
 * The `etcd-cluster` command as users get it, which starts in half the time of its sources.
 * Importing this module rebuilds the bundle if a source has changed.
 */

import { join } from "node:path";
import { ensureBundlesBuilt } from "../../lab/toolchain/agent.ts";

await ensureBundlesBuilt();

export const shippedCommand = join(import.meta.dirname, "../../components/bin/etcd-cluster.mjs");
