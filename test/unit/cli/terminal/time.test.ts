/** Tests the times of --at, --since and --until. */

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { buildJournalTimeFlags } from "../../../../scripts/cli/commands/logs.ts";
import { parseRestorePointOptions } from "../../../../scripts/cli/recovery/restorePoint.ts";
import { UsageError } from "../../../../scripts/cli/terminal/errors.ts";
import { parseTimeOption, parseTimeRangeOptions } from "../../../../scripts/cli/terminal/time.ts";

const now = Date.parse("2026-12-17T15:03:10Z");
const parse = (text: string) => parseTimeOption("--at", text, now);
process.env["TZ"] = "America/Chicago";

function captureStderr(t: TestContext) {
  const { mock } = t.mock.method(process.stderr, "write", () => true);
  return () => mock.calls.map((call) => call.arguments[0]).join("");
}

test("timestamps in ISO 8601, and as `date` prints them", () => {
  for (const text of [
    "2026-12-17T15:03:10Z",
    " 2026-12-17t15:03:10z",
    "2026-12-17 15:03:10 UTC",
    "2026-12-17 16:03:10+01:00",
    "2026-12-17T16:03:10+0100",
    "2026-12-17 16:03:10 +01:00",
    "2026-12-17T16:03:10,000000000+01",
    "2026-12-17T11:33:10-03:30",
    "20261217T150310Z",
    "Thu Dec 17 15:03:10 UTC 2026",
    "Thu Dec 17 16:03:10 CET 2026",
    "Thu Dec 17 03:03:10 PM UTC 2026",
    "Thu Dec 17 09:03:10 CST 2026",
    "Thu Dec 17 12:03:10 PM -03 2026",
    "Fri Dec 18 12:03:10\u202fAM JST 2026",
    "Thu Dec 17 22:03:10 WIB 2026",
    "Fri Dec 18 01:33:10 ACDT 2026",
    "Thu 17 Dec 15:03:10 GMT 2026",
    "Thu 17 Dec 2026 10:03:10 AM EST",
    "Thu, 17 Dec 2026 20:33:10 +0530",
    "@1797519790",
    "now",
  ]) {
    assert.equal(parse(text), now, text);
  }
  assert.equal(parse("2026-12-17T15:03Z"), now - 10_000);
  assert.equal(parse("Mon Dec  7 15:03:10 UTC 2026"), now - 10 * 86_400_000);
  for (const text of ["2026-12-17T15:03:10.1239Z", "@1797519790.123"]) {
    assert.equal(parse(text), now + 123, text);
  }
});

const printedTimes = {
  "our commands": [
    "1797519790000",
    "1797519790000,",
    '"2026-12-17T15:03:10.000Z",',
    "20261217T150310000Z",
    "15:03:10 UTC",
    "2026-12-17T15:03:10+0000",
  ],
  AWS: [
    "Thursday 17 December, 2026 15:03:10 UTC",
    '"Thursday 17 December, 2026 15:03:10 UTC".',
    "2026-12-17T15:03:10.000+0000",
    "2026-12-17T15:03:10.000000+00:00",
    "1797519790.0",
    "(2026-12-17 15:03:10 GMT)",
    "2026-12-17 15:03:10 (UTC)",
    "December 17, 2026, 16:03:10 (UTC+01:00)",
    "December 17, 2026 at 4:03:10 PM UTC+1",
    "2026 December 17, 04:03:10 PM +01:00",
    "2026/12/17 20:33:10 GMT+5:30",
    "2026/12/17 07:03:10 GMT\u22128",
    "Thu Dec 17 2026 16:03:10 GMT+0100 (Central European Standard Time)",
  ],
  systemd: [
    "Thu 2026-12-17 15:03:10 UTC",
    "Thu 2026-12-17 16:03:10.000123 CET",
    "Thu 2026-12-17 12:03:10 -03",
    "Thu 2026-12-17 20:48:10 +0545",
    "Thu 2026-12-17 15:03:10 UTC; 1 week 6 days ago",
    "1797519790000123",
  ],
  PostgreSQL: [
    "2026-12-17 15:03:10+00",
    "2026-12-17 16:03:10.000 CET",
    "12/17/2026 16:03:10 CET",
    "17/12/2026 20:48:10 +0545",
    "17.12.2026 12:03:10 -03",
    "Thu Dec 17 16:03:10.0001 2026 CET",
    "Thu 17 Dec 15:03:10 2026 UTC",
  ],
  Go: [
    "2026-12-17 15:03:10 +0000 UTC",
    "2026-12-17 16:03:10.000125241 +0100 CET m=+0.005010277",
    "2026-12-17 20:48:10 +0545 +0545",
    "2026-12-17 23:03:10 +0800 CST",
    "Thursday, 17-Dec-26 16:03:10 CET",
    "Thu Dec 17 16:03:10 +0100 2026",
    "12/17 04:03:10PM '26 +0100",
    "1797519790000123456",
  ],
  git: [
    "Thu Dec 17 16:03:10 2026 +0100",
    "2026-12-17 16:03:10 +0100",
    "1797519790 +0100",
    "1797519790",
  ],
  "OpenSSL and web servers": ["Dec 17 15:03:10 2026 GMT", "[17/Dec/2026:16:03:10 +0100]"],
};

for (const [programs, texts] of Object.entries(printedTimes)) {
  test(`times from ${programs} can be pasted`, () => {
    for (const text of texts) assert.equal(parse(text), now, text);
  });
}

test("pasted times keep their milliseconds, and their own day", () => {
  for (const [text, expected] of Object.entries({
    "1797519790123": "2026-12-17T15:03:10.123Z",
    "@1797519790123": "2026-12-17T15:03:10.123Z",
    "@2026121715": "2034-03-16T11:35:15Z",
    "@1.5": "1970-01-01T00:00:01.500Z",
    "20261217T150310123Z": "2026-12-17T15:03:10.123Z",
    "17 Dec 26 16:03 CET": "2026-12-17T15:03Z",
    "Friday 8 September, 2017 16:01:07 UTC": "2017-09-08T16:01:07Z",
    "12/12/2026 15:03 UTC": "2026-12-12T15:03Z",
    "01.02.2026 15:03 UTC": "2026-02-01T15:03Z",
    "17 Dec 2026 15:03 PM UTC": "2026-12-17T15:03Z",
    "01/02 03:04:05PM '26 -0700": "2026-01-02T22:04:05Z",
    // git's `--date=human` gives the last days by their weekday.
    "Thu 16:03 +0100": "2026-12-17T15:03Z",
    "Mon 09:03 -0600": "2026-12-14T15:03Z",
    "Sun 16:03 +0100": "2026-12-13T15:03Z",
    "09:03:10-06": "2026-12-17T15:03:10Z",
    "2026-12-18 05:03+14:00": "2026-12-17T15:03Z",
    "2026-12-17 03:03-12:00": "2026-12-17T15:03Z",
    // It is already the 18th in Tokyo.
    "00:01 JST": "2026-12-17T15:01Z",
  })) {
    assert.equal(parse(text), Date.parse(expected), text);
  }
});

test("an abbreviation with several meanings is read only as this computer's own zone", (t) => {
  t.after(() => (process.env["TZ"] = "America/Chicago"));
  for (const [zone, text, expected] of [
    // The hour that occurs twice.
    ["America/Chicago", "Sun Nov 1 01:30:00 CDT 2026", "2026-11-01T06:30:00Z"],
    ["America/Chicago", "Sun Nov 1 01:30:00 CST 2026", "2026-11-01T07:30:00Z"],
    ["Asia/Shanghai", "Thu Dec 17 23:03:10 CST 2026", "2026-12-17T15:03:10Z"],
    ["Asia/Kolkata", "Thu Dec 17 20:33:10 IST 2026", "2026-12-17T15:03:10Z"],
    ["America/Los_Angeles", "Thu Dec 17 07:03:10 PST 2026", "2026-12-17T15:03:10Z"],
    ["Africa/Algiers", "Fri 2026-07-17 16:03:10 CET", "2026-07-17T15:03:10Z"],
    // A colleague's time, at an offset that the abbreviation has in a third country.
    ["America/New_York", "Thu Dec 17 09:03:10 CST 2026"],
    ["Europe/Berlin", "Thu Dec 17 20:33:10 IST 2026"],
    ["Asia/Singapore", "Thu Dec 17 07:03:10 PST 2026"],
  ] as const) {
    process.env["TZ"] = zone;
    if (expected === undefined) assert.throws(() => parse(text), /unknown or ambiguous/, zone);
    else assert.equal(parse(text), Date.parse(expected), `${text} in ${zone}`);
  }
});

test("a time of today in CET is refused in summer, when journalctl reads it as CEST", () => {
  assert.equal(parse("16:03:10 CET"), now);
  assert.throws(
    () => parseTimeOption("--at", "15:03 CET", Date.parse("2026-07-17T15:03Z")),
    /^.*--at 15:03 CET: CET could mean summer time on that day: write 2026-07-17T15:03:00Z /,
  );
  assert.equal(parse("Fri Jul 17 16:03:10 CET 2026"), Date.parse("2026-07-17T15:03:10Z"));
});

test("durations count back from now", () => {
  for (const [text, seconds] of Object.entries({
    "90s": 90,
    "15m": 900,
    "-15m": 900,
    "1H": 3600,
    "1h30m": 5400,
    "1H30M": 5400,
    "1.5h": 5400,
    "1 hour 30 min ago": 5400,
    "10 minutes ago": 600,
    "2d": 172_800,
    "1w": 604_800,
    "now-1h": 3600,
    "now - 90s": 90,
    "1M30S": 90,
    "1M30s": 90,
    "1 week, 6 days ago": 1_123_200,
  })) {
    assert.equal(parse(text), now - 1000 * seconds, text);
  }
  assert.equal(parse("999999d"), 0);
});

test("what would be a guess is refused, with the remedy", () => {
  const ways = "write 2026-12-17T15:03:10Z for UTC, or an offset, as in 2026-12-17T15:03:10-06:00";
  const refusals = {
    [`the time zone is missing: ${ways}`]: ["2026-12-17 15:03:10", "Thu Dec 17 15:03:10 2026"],
    [`IST is unknown or ambiguous: ${ways}`]: [
      "Thu Dec 17 15:03:10 IST 2026",
      "2026-12-17 15:03:10 IST",
    ],
    [`+0100 contradicts UTC: ${ways}`]: ["2026-12-17 15:03:10 +0100 UTC"],
    "CET could mean summer time on that day": [
      "2026-07-17 15:03 CET",
      "2026-07-17T15:03 CET",
      "17.07.2026 15:03 CET",
    ],
    "this is a range: give 09:00 or 10:00": ["09:00-10:00"],
    "the day or the month could be first: write 2026-02-01 or 2026-01-02": ["01/02/2026 15:03 UTC"],
    "the hour 15 contradicts AM": ["Thu Dec 17 15:03 AM UTC 2026"],
    "the hour 00 contradicts PM": ["Thu Dec 17 00:03 PM UTC 2026"],
    "this is a range: give 2026-12-17T15:03:10.000Z or 2026-12-17T15:03:11.000Z": [
      "2026-12-17T15:03:10.000Z..2026-12-17T15:03:11.000Z",
    ],
    "there is no such date or time": [
      "2026-02-30T15:03Z",
      "2026-13-17T15:03Z",
      "20261217T2503Z",
      "17 Dec 2026 25:03 PM UTC",
    ],
    "the weekday does not match 2026-12-16, which is a Wednesday": [
      "Thu Dec 16 15:03:10 UTC 2026",
      "Thu 2026-12-16 15:03:10 UTC",
      "Thursday 16 December, 2026 15:03:10 UTC",
    ],
    "M could be minutes or months": ["1M", "1M ago", "1M2d", "1M 2H", "now-1M"],
    "expected a time in UTC": ["", "15", "15:03", "2026-12-17", "1 month", "+1h", "1h30", "5ms"],
    "expected a time in UTC or with its offset": [
      "2026121715",
      "20261217150310",
      "now+1h",
      "2026-12-17 14:00-15:00",
      "15:03 AM",
    ],
  };
  for (const [rule, texts] of Object.entries(refusals)) {
    for (const text of texts) {
      assert.throws(
        () => parse(text),
        (error) => error instanceof UsageError && error.message.startsWith(`--at ${text}: ${rule}`),
        text,
      );
    }
  }
});

test("commands repeat the time in UTC, and refuse a period that ends before it begins", (t) => {
  const stderr = captureStderr(t);
  const period = { since: "2026-12-17T16:03+01", until: "@1797519790" };
  assert.deepEqual(parseTimeRangeOptions(period), { since: now - 10_000, until: now });
  for (let call = 0; call < 2; call += 1) parseRestorePointOptions({ at: period.since });
  assert.equal(
    stderr(),
    "from 2026-12-17T15:03:00.000Z until 2026-12-17T15:03:10.000Z\n--at is 2026-12-17T15:03:00.000Z\n",
  );
  assert.throws(
    () => parseTimeRangeOptions({ since: "1h", until: "2h" }),
    /--since 1h .* is later than 20/,
  );
});

test("logs takes the same times, and --since still takes journalctl's own", (t) => {
  captureStderr(t);
  const until = "2026-12-17T15:03:10.5Z";
  assert.deepEqual(buildJournalTimeFlags({}), []);
  assert.deepEqual(buildJournalTimeFlags({ since: "2026-12-17T16:03+0100", until }), [
    "--since=@1797519780",
    "--until=@1797519790.5",
  ]);
  for (const since of ["yesterday", "2026-12-17 15:03", "1M ago", "2026-07-17 15:03 CET"]) {
    assert.deepEqual(buildJournalTimeFlags({ since, until }), [
      `--since=${since}`,
      "--until=@1797519790.5",
    ]);
  }
});

test("logs refuses a time that is wrong in itself, for which journalctl would give no cause", () => {
  for (const [since, message] of [
    ["Wed 2026-12-17 15:03:10 UTC", /the weekday does not match/],
    ["2026-12-17 15:03:10 IST", /IST is unknown or ambiguous/],
    ["1M2d", /minutes or months/],
  ] as const) {
    assert.throws(() => buildJournalTimeFlags({ since }), message);
  }
});
