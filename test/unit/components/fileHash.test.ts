// A remembered hash is used only while the file is unchanged.
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hashFile } from "../../../components/artifacts/fileHash.ts";

const folder = fs.mkdtempSync(join(tmpdir(), "etcd-hashes-"));
const [file, entries] = [join(folder, "archive"), join(folder, "etcd-cluster/hashes")];
const sha256 = (text: string) => createHash("sha256").update(text).digest("hex");
process.env["XDG_CACHE_HOME"] = folder;
afterAll(() => {
  fs.rmSync(folder, { recursive: true });
});

test("a settled file is hashed once, and again after a write that keeps its size and mtime", () => {
  const write = (text: string) => {
    const before = fs.statSync(file, { throwIfNoEntry: false })?.ctimeMs;
    do {
      fs.writeFileSync(file, text);
      fs.utimesSync(file, 1, 1);
    } while (fs.statSync(file).ctimeMs === before);
  };
  write("one");
  const clock = jest.spyOn(Date, "now").mockReturnValue(fs.statSync(file).ctimeMs);
  expect([hashFile(file), fs.readdirSync(entries)]).toEqual([sha256("one"), []]);

  clock.mockReturnValue(fs.statSync(file).ctimeMs + 3000);
  hashFile(file);
  const entry = join(entries, fs.readdirSync(entries)[0] ?? "");
  fs.writeFileSync(entry, fs.readFileSync(entry, "utf8").replace(sha256("one"), sha256("mark")));
  expect(hashFile(file)).toBe(sha256("mark"));

  write("two");
  expect(hashFile(file)).toBe(sha256("two"));
});
