/** Runs all rolling changes in one lab, under a load whose clients must not notice them. */

import { addAllRolls } from "./allRolls.ts";
import { rolls } from "./harness/roll.ts";

addAllRolls();
rolls.run();
