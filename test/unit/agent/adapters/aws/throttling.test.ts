/** Tests which failures of S3 are retried, and for how long. */

import { z } from "zod";
import { BadObjectError } from "../../../../../scripts/agent/adapters/aws/objectStore.ts";
import * as s3 from "../../../../../scripts/agent/adapters/aws/throttling.ts";
import { describeError } from "../../../../../scripts/agent/adapters/os/log.ts";

let nowMs = 0;
jest.mock("node:timers/promises", () => ({ setTimeout: (ms: number) => (nowMs += ms) }));
jest.spyOn(performance, "now").mockImplementation(() => nowMs);
beforeEach(() => void (nowMs = 0));

const failWith = (httpStatusCode: number): Error =>
  Object.assign(new Error(`${httpStatusCode}`), { $metadata: { httpStatusCode } });

it("an outer retry ends with the inner one, and the first failure is named", async () => {
  const inner = () => s3.retryWhileThrottled(() => Promise.reject(failWith(nowMs ? 500 : 503)), 5);
  const message = await s3.retryWhileThrottled(inner).catch(describeError);
  expect([message, nowMs]).toEqual(["500 (first failure: 503)", 5000]);
});

it.each([
  ["a missing object", 900, new BadObjectError("missing", { cause: failWith(404) })],
  ["a denial", 120, failWith(403)],
  ["a denied read of the record", 120, new Error("unreadable", { cause: failWith(403) })],
  ["a failed fetch", 900, new TypeError("fetch failed", { cause: new Error("reset") })],
  ["a bug", 0, new TypeError("undefined is not a function")],
  ["a full disk", 0, Object.assign(new Error("no space"), { code: "ENOSPC" })],
  ["a wrong hash", 0, new BadObjectError("wrong hash")],
  ["an invalid document", 0, new z.ZodRealError([])],
])("a booting machine retries %s for %i s", async (_, seconds, error) => {
  await expect(s3.retryWhileBooting(900, () => Promise.reject(error))).rejects.toBe(error);
  expect(nowMs).toBe(seconds * 1000);
});
