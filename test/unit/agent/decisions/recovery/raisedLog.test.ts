/** Tests when a generation's log is raised. */

import {
  mayRaiseLog,
  offersRaisedLog,
} from "../../../../../scripts/agent/decisions/recovery/raisedLog.ts";
import { config } from "../../config.ts";
import { record } from "../../facts.ts";

it.each([
  [true, "automatic", 1, true],
  [true, "manual", 1, true],
  [true, "automatic", undefined, true],
  [true, "manual", undefined, false],
  [false, "automatic", 1, false],
] as const)("access control %s, %s recovery, journal %s: %s", (enabled, mode, seconds, offers) => {
  const { recovery, backup } = config();
  const settings = {
    access: { enabled, users: [] },
    recovery: { ...recovery, mode },
    backup: seconds === undefined ? backup : { ...backup, journalSeconds: seconds },
  };
  expect(offersRaisedLog(settings)).toBe(offers);
});

it.each([
  [{ m1: true, m2: true, m3: true }, true],
  [{ m1: true, m2: true }, true],
  [{ m1: true, m2: true, m3: false }, false],
  [{ m1: true }, false],
  [{}, false],
])("the offers %j of three members raise it: %s", (offers, isRaised) => {
  expect(mayRaiseLog(record(), new Map(Object.entries(offers)))).toBe(isRaised);
});

it("a leaving member's offer does not count", () => {
  const roster = record().roster.map((entry) => ({ ...entry, leaving: entry.name === "m3" }));
  expect(mayRaiseLog({ roster }, new Map(Object.entries({ m1: true, m3: true })))).toBe(false);
});
