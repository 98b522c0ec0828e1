/** Tests which epoch a running cluster believes. */

import { maxRecordEpoch } from "../../../../../scripts/agent/cluster/record.ts";
import { findRecordContradiction } from "../../../../../scripts/agent/decisions/member/recordCheck.ts";
import { marker, record } from "../../facts.ts";

it.each([
  [maxRecordEpoch, undefined],
  [maxRecordEpoch + 1, `its epoch ${maxRecordEpoch + 1} is impossibly high`],
])("epoch %i: %s", (epoch, why) => {
  expect(findRecordContradiction(marker(), record({ epoch }), undefined)).toBe(why);
});
