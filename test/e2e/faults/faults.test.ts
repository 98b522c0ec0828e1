/**
 * Runs all fault scenarios: each is one fault under load, and begins and ends with a healthy
 * cluster. They are ordered by what they take away: processes, machines, disks, everything.
 */

import { faults } from "./harness/scenario.ts";
import { announcementScenarios } from "./scenarios/announcements.ts";
import { archiveScenarios } from "./scenarios/archive.ts";
import { damageScenarios } from "./scenarios/damage.ts";
import { earlySourceScenarios } from "./scenarios/earlySource.ts";
import { everythingScenarios } from "./scenarios/everything.ts";
import { formationScenarios } from "./scenarios/formation.ts";
import { acknowledgementGate } from "./scenarios/gate.ts";
import { hostileMember } from "./scenarios/hostileMember.ts";
import { kindScenarios } from "./scenarios/kinds.ts";
import { machineScenarios } from "./scenarios/machines.ts";
import { menu } from "./scenarios/menu.ts";
import { nightScenario } from "./scenarios/night.ts";
import { olderCopy } from "./scenarios/olderCopy.ts";
import { partitionScenarios } from "./scenarios/partitions.ts";
import { processScenarios } from "./scenarios/processes.ts";
import { rebootScenarios } from "./scenarios/reboots.ts";
import { resizeScenarios } from "./scenarios/resize.ts";
import { rollCallScenarios } from "./scenarios/rollCall.ts";
import { storageScenarios } from "./scenarios/storage.ts";
import { survivorScenarios } from "./scenarios/survivors.ts";
import { timeScenarios } from "./scenarios/time.ts";
import { uploadScenarios } from "./scenarios/uploads.ts";
import { volumeScenarios } from "./scenarios/volumes.ts";
import { etcdBugScenarios } from "./scenarios/etcdBugs.ts";

menu();
processScenarios();
machineScenarios();
rebootScenarios();
partitionScenarios();
announcementScenarios();
storageScenarios();
archiveScenarios();
kindScenarios();
timeScenarios();
volumeScenarios();
hostileMember();
acknowledgementGate();
everythingScenarios();
damageScenarios();
olderCopy();
survivorScenarios();
etcdBugScenarios();
rollCallScenarios();
earlySourceScenarios();
uploadScenarios();
resizeScenarios();
formationScenarios();
nightScenario();
faults.run();
