/** Tests the settings that become etcd's flags. */

import { refuses } from "./settings.ts";

refuses([
  [{ maxRequestMiB: 16 }, /0\.5 from 1\.5 to 10/, /choose one/],
  [{ maxRequestMiB: 1.7 }, /0\.5 from 1\.5 to 10/, /choose one/],
  [{ maxTxnOps: 10_001 }, /whole number from 128 to 10000/, /choose one/],
  [
    { compaction: "1h" },
    /for mode alone, one of periodic, revision, off/,
    /set its fields/,
    "compaction",
    undefined,
  ],
  [{ electionTimeoutMs: 499 }, /500 to 5000/, /range/],
  [
    { electionTimeoutMs: 999, heartbeatIntervalMs: 200 },
    /which is 999, is at least five/,
    /at most 199$/,
  ],
  [
    { compaction: { mode: "off", retentionMinutes: 5 } },
    /for the mode periodic, and the mode is off/,
    /leave it out/,
  ],
  [
    { compaction: { retentionRevisions: 500, retentionMinutes: 5 } },
    /the mode is revision/,
    /leave it out/,
  ],
  [
    { compaction: "revision" },
    /needs the number/,
    /10000/,
    "compaction.retentionRevisions",
    undefined,
  ],
  [{ logLevel: "verbose" }, /one of debug, info, warn, error/, /correct it/],
]);
