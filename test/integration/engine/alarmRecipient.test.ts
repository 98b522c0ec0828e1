/** Tests that only the run that creates the alarms' topic warns that it has no subscriber. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { beforeRelease } from "../../support/repetitions.ts";
import { ownStack } from "./ownedStack.ts";

const { succeed } = await ownStack({ size: 1, monitoring: { enabled: false } });

test(
  "the run that turns monitoring on warns once, and the next one does not",
  beforeRelease,
  async () => {
    const countWarnings = async () => {
      const { said } = await succeed({ monitoring: { enabled: true } });
      const diagnostics = said.split("Diagnostics:").at(-1) ?? "";
      return diagnostics.match(/warning: monitoring\.email is not set/g)?.length ?? 0;
    };
    assert.deepEqual([await countWarnings(), await countWarnings()], [1, 0]);
  },
);
