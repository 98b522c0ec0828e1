/** The order of the rolls. */

import { accessRolls } from "./rolls/accessControl.ts";
import { bootScriptRolls } from "./rolls/bootScript.ts";
import { caRolls } from "./rolls/caRotation.ts";
import { addDeletionRolls } from "./rolls/deletions.ts";
import { flagRolls } from "./rolls/flags.ts";
import { interruptedRolls } from "./rolls/interrupted.ts";
import { leafRolls } from "./rolls/leafRotation.ts";
import { addLostAccessRoll } from "./rolls/lostAccess.ts";
import { machineRolls } from "./rolls/machines.ts";
import { noSuccessorRolls } from "./rolls/noSuccessor.ts";
import { quotaRolls } from "./rolls/quota.ts";
import { refusedRolls } from "./rolls/refused.ts";
import { releaseRolls } from "./rolls/releases.ts";
import { repairRolls } from "./rolls/repairs.ts";
import { sizeRolls } from "./rolls/size.ts";
import { versionRolls } from "./rolls/versions.ts";
import { addProtectedRoll } from "./rolls/protected.ts";

export function addAllRolls(): void {
  flagRolls();
  refusedRolls();
  leafRolls();
  caRolls();
  accessRolls();
  addLostAccessRoll();
  machineRolls();
  repairRolls();
  interruptedRolls();
  // The two above leave an older etcd; these end with the default, for the rolls that follow.
  versionRolls();
  releaseRolls();
  sizeRolls();
  quotaRolls();
  bootScriptRolls();
  addDeletionRolls();
  addProtectedRoll();
  // This one withdraws the default image.
  noSuccessorRolls();
}
