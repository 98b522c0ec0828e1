/** Records the processor time of each file that Jest runs. */

import { readOwnSeconds, recordFileCost } from "../../scripts/build/testRunner/testCost.ts";

const before = readOwnSeconds();
afterAll(() => {
  recordFileCost(expect.getState().testPath ?? "", readOwnSeconds() - before);
});
