/**
 * Runs all fault lines: each is one fault under load, and begins and ends with a healthy cluster. They are ordered by what they take away:
 * processes, machines, disks, everything.
 */

import { faults } from "./harness/line.ts";
import { announcementLines } from "./lines/announcements.ts";
import { damageLines } from "./lines/damage.ts";
import { everythingLines } from "./lines/everything.ts";
import { formationLines } from "./lines/formation.ts";
import { acknowledgementGate } from "./lines/gate.ts";
import { hostileMember } from "./lines/hostileMember.ts";
import { kindLines } from "./lines/kinds.ts";
import { machineLines } from "./lines/machines.ts";
import { menu } from "./lines/menu.ts";
import { olderCopy } from "./lines/olderCopy.ts";
import { partitionLines } from "./lines/partitions.ts";
import { processLines } from "./lines/processes.ts";
import { resizeLines } from "./lines/resize.ts";
import { rollCallLines } from "./lines/rollCall.ts";
import { storageLines } from "./lines/storage.ts";
import { survivorLines } from "./lines/survivors.ts";
import { timeLines } from "./lines/time.ts";
import { uploadLines } from "./lines/uploads.ts";
import { volumeLines } from "./lines/volumes.ts";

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
