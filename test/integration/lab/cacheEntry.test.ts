/** Tests the lab's cache of tools. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { until } from "../../support/poll.ts";

// Before the modules read them.
const scratch = mkdtempSync(join(tmpdir(), "etcd-toolchain-"));
process.env["XDG_CACHE_HOME"] = join(scratch, "cache");
process.env["ETCD_LAB_STATE"] = join(scratch, "state");
const { ensureCacheEntry, computeCacheKey } = await import("../../../lab/toolchain/cacheEntry.ts");
const cache = join(scratch, "cache", "etcd-cluster");
const silent = (): void => undefined;
after(() => {
  rmSync(scratch, { recursive: true });
});

describe("a cache entry", () => {
  test("is built once and then found", async () => {
    let builds = 0;
    const build = (folder: string): Promise<void> => {
      builds += 1;
      writeFileSync(join(folder, "content"), "x");
      return Promise.resolve();
    };
    const first = await ensureCacheEntry("thing", "k1", silent, build);
    assert.equal(await ensureCacheEntry("thing", "k1", silent, build), first);
    assert.equal(builds, 1);
    assert.equal(readFileSync(join(first, "content"), "utf8"), "x");
  });

  test("does not appear when its build fails, and the error shows the end of the log", async () => {
    const failing = ensureCacheEntry("broken", "k1", silent, (folder, logFile) => {
      writeFileSync(join(folder, "half"), "");
      writeFileSync(logFile, "compiling\nno such package\n");
      return Promise.reject(new Error("no space"));
    });
    await assert.rejects(
      failing,
      /building broken failed; its log is .*logs\/broken-k1\.log.*no such package/s,
    );
    assert.deepEqual(
      readdirSync(cache).filter((name) => name.includes("broken")),
      [],
    );
  });

  test("built by two at once is one", async () => {
    let builds = 0;
    const build = async (folder: string): Promise<void> => {
      builds += 1;
      await until("both builds have begun", () => builds === 2, 5);
      writeFileSync(join(folder, "content"), "same");
    };
    const [one, other] = await Promise.all([
      ensureCacheEntry("twice", "k1", silent, build),
      ensureCacheEntry("twice", "k1", silent, build),
    ]);
    assert.equal(one, other);
    assert.deepEqual(
      readdirSync(cache).filter((name) => name.includes("twice")),
      ["twice-k1"],
    );
  });

  test("has a key made of everything that decides its content, and nothing else", () => {
    const file = join(scratch, "go.sum");
    writeFileSync(file, "a");
    const key = computeCacheKey([{ file }, "flags"]);
    assert.equal(computeCacheKey([{ file }, "flags"]), key);
    assert.notEqual(computeCacheKey([{ file }, "other flags"]), key);
    writeFileSync(file, "b");
    assert.notEqual(computeCacheKey([{ file }, "flags"]), key);
    // Parts must not run into each other.
    assert.notEqual(computeCacheKey(["ab", "c"]), computeCacheKey(["a", "bc"]));
  });
});
