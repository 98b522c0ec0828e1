/**
 * Runs all fault scenarios: each is one fault under load, and begins and ends with a healthy cluster. They are ordered by what they take away:
 * processes, machines, disks, everything.
 */

import { faults } from "./harness/scenario.ts";
import { announcementLines } from "./scenarios/announcements.ts";
import { damageLines } from "./scenarios/damage.ts";
import { everythingLines } from "./scenarios/everything.ts";
import { formationLines } from "./scenarios/formation.ts";
import { acknowledgementGate } from "./scenarios/gate.ts";
import { hostileMember } from "./scenarios/hostileMember.ts";
import { kindLines } from "./scenarios/kinds.ts";
import { machineLines } from "./scenarios/machines.ts";
import { menu } from "./scenarios/menu.ts";
import { olderCopy } from "./scenarios/olderCopy.ts";
import { partitionLines } from "./scenarios/partitions.ts";
import { processLines } from "./scenarios/processes.ts";
import { resizeLines } from "./scenarios/resize.ts";
import { rollCallLines } from "./scenarios/rollCall.ts";
import { storageLines } from "./scenarios/storage.ts";
import { survivorLines } from "./scenarios/survivors.ts";
import { timeLines } from "./scenarios/time.ts";
import { uploadLines } from "./scenarios/uploads.ts";
import { volumeLines } from "./scenarios/volumes.ts";

menu();
processLines();
machineLines();
partitionLines();
announcementLines();
storageLines();
kindLines();
timeLines();
volumeLines();
hostileMember();
acknowledgementGate();
everythingLines();
damageLines();
olderCopy();
survivorLines();
rollCallLines();
uploadLines();
resizeLines();
formationLines();
faults.run();
