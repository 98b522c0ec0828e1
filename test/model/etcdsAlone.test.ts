/** Tests the model's etcds where a comparison with real ones depends on timing. */

import { EtcdsAlone } from "./etcdsAlone.ts";

test("an acknowledged removal survives an election that comes before the next look", () => {
  const names = ["m1", "m2", "m3"];
  const etcds = new EtcdsAlone(names.length);
  for (const name of names) etcds.start(name, "new", names);
  etcds.settle({ m3: "2" });
  etcds.now = 20;
  expect(etcds.change("m2", "remove", etcds.firstId("m3"))).toBe("");
  etcds.settle({ m2: "3" });
  expect(etcds.seen()["m1"]).toMatchObject({ leader: "m2", members: ["m1", "m2"] });
});
