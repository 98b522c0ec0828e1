/** Tests which failures of a replay count as an entry that etcd cannot apply. */

import { SandboxExitError } from "../../../../scripts/agent/adapters/etcd/sandbox.ts";
import { bisectLog, requireCrashCause } from "../../../../scripts/agent/recovery/badEntry.ts";

const crashFrom = (index: bigint) => (upTo: bigint) =>
  Promise.resolve(upTo >= index ? "boom" : undefined);

it("finds the first bad entry wherever it is, and none in a good log", async () => {
  for (let index = 11n; index <= 20n; index += 1n) {
    expect(await bisectLog(10n, 20n, crashFrom(index))).toEqual({
      index,
      cause: "boom",
      lastIndex: 20n,
    });
  }
  expect(await bisectLog(10n, 20n, crashFrom(21n))).toBeUndefined();
});

it("blames no entry if etcd crashes without any, or only now and then", async () => {
  await expect(bisectLog(10n, 20n, crashFrom(0n))).rejects.toThrow("not at one entry");
  const causes = ["boom", "boom"];
  await expect(bisectLog(10n, 20n, () => Promise.resolve(causes.pop()))).rejects.toThrow(
    "not at one entry",
  );
});

const fatal = (error: string) => JSON.stringify({ level: "fatal", msg: "failed", error });
const exit = (code: number | null, ...lines: string[]) =>
  new Error("replay", { cause: new SandboxExitError(code, null, lines.join("\n")) });

it.each([
  ["a kill", exit(null, fatal("key too large"))],
  ["a timeout", new Error("replay")],
  ["a lack of memory", exit(2, "fatal error: runtime: out of memory")],
  ["a disk error", exit(1, fatal("write db: input/output error"))],
  ["a full disk", exit(1, fatal("no space left on device"))],
  [
    "a failed read of a mapped page",
    exit(2, "unexpected fault address 0x7f", "fatal error: fault"),
  ],
  ["an exit without a word", exit(1)],
])("%s is no bad entry", (_, error) => {
  expect(() => requireCrashCause(error)).toThrow(error);
});

it.each(["permission denied", "crc mismatch"])("a key named %p does not hide the crash", (key) => {
  expect(requireCrashCause(exit(1, fatal(`bad key "${key}"`)))).toBe("failed: bad key …");
  expect(requireCrashCause(exit(2, `panic: bad key "${key}"`))).toBe("panic: bad key …");
});

it("an earlier request that was denied does not hide the crash", () => {
  const denied = JSON.stringify({ level: "warn", error: "auth: permission denied" });
  expect(requireCrashCause(exit(1, denied, fatal("key too large")))).toBe("failed: key too large");
});
