/** Tests choosing backups, and letting them expire. */

import { BadObjectError } from "../../../../scripts/agent/adapters/aws/objectStore.ts";
import type { Bucket } from "../../../../scripts/agent/adapters/aws/s3.ts";
import {
  tagBackupsForExpiry,
  findNewestBackup,
  findNewestRestorableBackup,
} from "../../../../scripts/agent/backup/store.ts";
import type { BackupInfo } from "../../../../scripts/agent/cluster/backupKey.ts";
import type { BackupThinningInputs } from "../../../../scripts/agent/decisions/backup/thinning.ts";
import { backup, minute, noon } from "../backups.ts";

describe("retention", () => {
  it("tags each backup once, unless the tag changes", async () => {
    const hour = 60 * minute;
    const taken = (index: number, hours: number): BackupInfo =>
      backup({ rank: { generation: 1, term: 1, index }, takenAt: noon + hours * hour });
    const all = [taken(1, 0), taken(2, 12), taken(3, 13), taken(4, 38)];
    const tagged: string[] = [];
    const bucket = {
      keys: (prefix: string) => {
        expect(prefix).toBe("backups/m1/");
        return Promise.resolve([...all.map(({ key }) => key), "backups/m1/else"]);
      },
      tag: (key: string, tag: { key: string; value: string }) => {
        expect(tag.key).toBe("etcd-cluster:expire");
        tagged.push(`${all.findIndex((each) => each.key === key) + 1} ${tag.value}`);
        return Promise.resolve();
      },
    };
    const until = (newest = all.at(-1)): BackupThinningInputs => ({
      newest: newest?.key ?? "",
      proven: { generation: 1, term: 1, index: 99 },
      keepLast: 1,
    });
    const first = until();
    await tagBackupsForExpiry(bucket, "m1", first, undefined);
    expect(tagged.splice(0)).toEqual(["1 yes", "2 yes", "3 thinned"]);
    all.push(taken(5, 39));
    await tagBackupsForExpiry(bucket, "m1", until(), first);
    expect(tagged.splice(0)).toEqual([]);
    all.push(taken(6, 24 * 8));
    await tagBackupsForExpiry(bucket, "m1", until(), first);
    expect(tagged).toEqual(["4 yes", "5 thinned"]);
  });
});

describe("the newest backup", () => {
  it("is found among all members, and only what is new is asked for the next time", async () => {
    const asked: (string | undefined)[] = [];
    const inBucket = [backup({ rank: { generation: 1, term: 1, index: 3 } })];
    const bucket = {
      keys: (prefix: string, after?: string) => {
        asked.push(after);
        const keys = [...inBucket.map(({ key }) => key), `backups/m1/zzz`];
        return Promise.resolve(
          keys.filter((key) => key.startsWith(prefix) && (after === undefined || key > after)),
        );
      },
    } as unknown as Bucket;
    const seen = {};
    expect(await findNewestBackup(bucket, ["m1", "m2"], seen, 1)).toEqual(inBucket[0]);
    inBucket.push(backup({ member: "m2", rank: { generation: 1, term: 2, index: 4 } }));
    expect(await findNewestBackup(bucket, ["m1", "m2"], seen, 1)).toEqual(inBucket[1]);
    asked.length = 0;
    expect(await findNewestBackup(bucket, ["m1", "m2"], seen, 1)).toEqual(inBucket[1]);
    expect(asked).toEqual([inBucket[0]?.key.slice(0, -1), inBucket[1]?.key.slice(0, -1)]);
    expect(await findNewestBackup(bucket, [], {}, 1)).toBeUndefined();
    // The newest is deleted by hand, and then the last.
    inBucket.pop();
    expect(await findNewestBackup(bucket, ["m1", "m2"], seen, 1)).toEqual(inBucket[0]);
    inBucket.pop();
    expect(await findNewestBackup(bucket, ["m1", "m2"], seen, 1)).toBeUndefined();
  });
});

describe("a restorable backup", () => {
  const [newest, older, oldest] = [3, 2, 1].map((index) =>
    backup({ rank: { generation: 1, term: 1, index } }),
  ) as [BackupInfo, BackupInfo, BackupInfo];

  it("is the newest that passes; the others are reported", async () => {
    const result = await findNewestRestorableBackup([newest, older, oldest], (each) =>
      each === newest ? Promise.reject(new BadObjectError("other bytes")) : Promise.resolve("fine"),
    );
    expect(result).toEqual({
      found: { backup: older, result: "fine" },
      corrupt: [{ key: newest.key, reason: "other bytes" }],
    });
  });

  it("is not replaced by an older one because the bucket does not answer", async () => {
    const attempt = () => Promise.reject(new Error("503"));
    await expect(findNewestRestorableBackup([newest, older], attempt)).rejects.toThrow("503");
  });

  it("is none when none passes, and not all of a long list are tried", async () => {
    let tries = 0;
    const many = Array.from({ length: 20 }, () => newest);
    const result = await findNewestRestorableBackup(many, () => {
      tries += 1;
      return Promise.reject(new BadObjectError("bad"));
    });
    expect(result.found).toBeUndefined();
    expect(tries).toBe(5);
  });

  it("is found behind any number of another member's bad ones", async () => {
    const bad = Array.from({ length: 20 }, () => backup({ member: "m2" }));
    const result = await findNewestRestorableBackup([...bad, newest], ({ member }) =>
      member === "m2" ? Promise.reject(new BadObjectError("bad")) : Promise.resolve("fine"),
    );
    expect(result.found?.backup).toBe(newest);
    expect(result.corrupt).toHaveLength(5);
  });
});
