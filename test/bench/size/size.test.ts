/** Tests that a full or busy cluster is as safe as an empty one. SIZE selects cases. */

import { addBurstCase } from "./cases/burst.ts";
import { addCalmCases } from "./cases/calm.ts";
import { addFullCases, addLargeCases } from "./cases/coldData.ts";
import { addSlowArchiveCases } from "./cases/slowArchive.ts";
import { addSteadyWritesCase } from "./cases/steadyWrites.ts";
import { addQuotaCase } from "./cases/quota.ts";
import { addThroughputCase } from "./cases/throughput.ts";
import { sizeSuite } from "./harness/measure.ts";
import {
  addComparedBackupCase,
  addFullBackupCase,
  addMillionKeysCase,
  addOversizedBackupCase,
} from "./cases/backups.ts";
import { addBaselineCase, addGapGrowthCase, addLostVolumeCases } from "./cases/lostVolumes.ts";

// Random shortages of capacity would only add minutes of waiting.
process.env["WEATHER"] ??= "calm";

// The order takes one lab for each instance type, and fills it once.
addSlowArchiveCases();
addQuotaCase();
addCalmCases();
addSteadyWritesCase("dev");
addFullCases();
addComparedBackupCase();
addLostVolumeCases();
addBaselineCase();
addFullBackupCase();
addOversizedBackupCase();
addBurstCase();
addThroughputCase();
addSteadyWritesCase("large");
addLargeCases();
addGapGrowthCase();
addMillionKeysCase();
sizeSuite.run();
