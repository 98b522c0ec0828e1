/** Tests how many events a crash loop gives. */

import {
  addCrash,
  findCrashLoop,
  noCrashes,
} from "../../../../scripts/agent/cluster/crashHistory.ts";

function crash(times: number, getCause: (at: number) => string = () => "boom") {
  let history = noCrashes;
  const events = Array.from({ length: times }, (_, at) => {
    const next = addCrash(history, { cause: getCause(at), isApplying: true });
    history = next.history;
    return next.event ?? [];
  });
  return { loop: findCrashLoop(history), events: events.flat() };
}

it("hundreds of crashes give a few events, even if their lines differ", () => {
  expect(crash(500).events).toEqual([
    "etcd has crashed: boom",
    "etcd has crashed 2 times in a row: boom",
    "etcd has crashed 3 times in a row: boom",
    "etcd has crashed 10 times in a row: boom",
    "etcd has crashed 100 times in a row: boom",
  ]);
  expect(crash(500, String).events).toHaveLength(7);
});

it("the third crash makes a loop", () => {
  expect(crash(2).loop).toBeUndefined();
  expect(crash(3).loop).toEqual({ count: 3, cause: "boom", isApplying: true });
});
