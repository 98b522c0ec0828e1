/** Tests how many events a member may put into the bucket. */

import { eventBatchSchema } from "../../../../components/contract/stored/events.ts";
import {
  capEventsPerUpload,
  takeUploadToken,
} from "../../../../scripts/agent/cluster/eventRate.ts";
import { minute, noon } from "../backups.ts";

const events = (length: number) =>
  Array.from({ length }, (_, at) => ({ at, kind: "state", text: `event ${at}` }));

it.each([0, 1, 100])("%i events fit into one object as they are", (count) => {
  expect(capEventsPerUpload(events(count))).toEqual(events(count));
});

it("of more, the first and the last fifty stay, and one counts the others", () => {
  const all = events(130);
  expect(eventBatchSchema.parse(capEventsPerUpload(all))).toEqual([
    ...all.slice(0, 50),
    { at: 50, kind: "dropped", text: "30 events were left out, because there were too many" },
    ...all.slice(80),
  ]);
});

it("thirty objects may be written at once, and then one a minute", () => {
  let paid = 0;
  for (let count = 1; count <= 30; count += 1) {
    paid = takeUploadToken(paid, noon) ?? NaN;
    expect(paid).toBe(noon + count * minute);
  }
  expect(takeUploadToken(paid, noon + minute - 1)).toBeUndefined();
  expect(takeUploadToken(paid, noon + minute)).toBe(noon + 31 * minute);
});
