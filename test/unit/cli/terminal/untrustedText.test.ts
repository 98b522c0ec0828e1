/** Tests how keys, values and messages are printed. */

import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { formatTable } from "../../../../scripts/cli/terminal/table.ts";
import {
  formatKeyOrValue,
  formatTerminalSafeJson,
  sanitizeToOneLine,
} from "../../../../scripts/cli/terminal/untrustedText.ts";

const pieces = fc.oneof(
  fc.uint8Array({ maxLength: 3 }),
  fc.string({ unit: "binary", maxLength: 2 }).map((text) => Buffer.from(text)),
  fc.constantFrom(" ", "\\", "\\x20", "\n", "\u202e", "\u{e0041}").map((text) => Buffer.from(text)),
);
const bytes = fc.array(pieces, { maxLength: 8 }).map((all) => Buffer.concat(all));
const unsafe = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

test("keys and values are readable in any script, and the rest is escaped", () => {
  for (const text of ["/t/café", "10 €", "ключ", "配置/服务", "हिन्दी", "مفتاح", "🔑", ""]) {
    assert.equal(formatKeyOrValue(Buffer.from(text)), text);
  }
  assert.equal(formatKeyOrValue(Buffer.from("a:\n  b: 1\r\n")), String.raw`a:\n \x20b: 1\r\n`);
  assert.equal(
    formatKeyOrValue(Buffer.from(" \x1b\u3164\\ ")),
    String.raw`\x20\u{1b}\u{3164}\\\x20`,
  );
  assert.equal(
    formatKeyOrValue(Buffer.from("\xffa\xc3\xa9\xc3", "latin1")),
    String.raw`\xffaé\xc3`,
  );
});

test("a cut is marked, and splits no character", () => {
  assert.equal(formatKeyOrValue(Buffer.from("x".repeat(2003))), `${"x".repeat(200)}… (2003 bytes)`);
  assert.equal(formatKeyOrValue(Buffer.from("🔑🔑🔑"), 2), "🔑🔑… (12 bytes)");
  assert.equal(formatKeyOrValue(Buffer.from("🔑🔑"), 2), "🔑🔑");
  assert.equal(sanitizeToOneLine(`café\n${"x".repeat(2000)}`), `café ${"x".repeat(1995)}…`);
});

test("the bytes can be read back from the text, which controls no terminal", () => {
  const named: Record<string, string> = { n: "\n", r: "\r", t: "\t", "\\": "\\" };
  const unescape = (text: string) =>
    [...text.matchAll(/\\x(..)|\\u\{(\w+)\}|\\(.)|./gu)].map(([all, byte, code, name]) => {
      if (byte !== undefined) return Buffer.from(byte, "hex");
      if (code !== undefined) return Buffer.from(String.fromCodePoint(parseInt(code, 16)));
      return Buffer.from(named[name ?? ""] ?? all);
    });
  const property = fc.property(bytes, (given) => {
    const text = formatKeyOrValue(given, Infinity);
    assert.doesNotMatch(text, unsafe);
    assert.doesNotMatch(text, /^ | {2}| $/);
    assert.deepEqual(Buffer.concat(unescape(text)), given);
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});

test("JSON has the exact bytes beside the text, and controls no terminal", () => {
  const property = fc.property(bytes, (key) => {
    const json = formatTerminalSafeJson({ writes: [{ key, lease: null }] });
    assert.doesNotMatch(json.replaceAll("\n", ""), unsafe);
    assert.deepEqual(JSON.parse(json), {
      writes: [{ key: key.toString(), keyBase64: key.toString("base64"), lease: null }],
    });
  });
  fc.assert(property, { seed: 1, numRuns: 200 });
});

test("columns line up after wide and combining characters", () => {
  const rows = ["配置", "e\u0301"].map((key) => [key, "1"]);
  assert.equal(formatTable(["KEY", "VALUE"], rows), "KEY   VALUE\n配置  1\ne\u0301     1");
});
