/** Tests which epoch a running cluster believes. */

import { mostEpochs } from "../../../../scripts/agent/cluster/record.ts";
import { contradiction } from "../../../../scripts/agent/decisions/recordBelief.ts";
import { marker, record } from "../facts.ts";

it.each([
  [mostEpochs, undefined],
  [mostEpochs + 1, `its epoch ${mostEpochs + 1} is impossibly high`],
])("epoch %i: %s", (epoch, why) => {
  expect(contradiction(marker(), record({ epoch }), undefined)).toBe(why);
});
