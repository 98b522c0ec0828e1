import { maxLogUploadBytes } from "../../../../components/contract/stored/memberLogs.ts";
import { LogSelector, type JournalEntry } from "../../../../scripts/agent/cluster/logSelection.ts";

const etcd = (MESSAGE: string | number[], more = {}) => ({
  _SYSTEMD_UNIT: "etcd.service",
  SYSLOG_IDENTIFIER: "etcd",
  _PID: "7",
  MESSAGE,
  ...more,
});
const agent = (text: string) => etcd(text, { _SYSTEMD_UNIT: "agent-boot.service" });
const systemd = (text: string) => etcd(text, { _SYSTEMD_UNIT: "init.scope", UNIT: "etcd.service" });
const kernel = (MESSAGE: string) => ({ SYSLOG_IDENTIFIER: "kernel", MESSAGE });
const many = <T>(length: number, make: (at: number) => T) =>
  Array.from({ length }, (_, at) => make(at));
const warning = (at: number) => etcd(`{"level":"warn","n":${at},"msg":"${"ü".repeat(200)}"}`);

/** Takes entries oldest first. Ten in a row have the same time, as those that journald reads at once. */
function select(entries: JournalEntry[], isComplete = true) {
  const selector = new LogSelector();
  for (const [at, entry] of [...entries.entries()].reverse()) {
    const time = String(1_000_000 + 1000 * Math.floor(at / 10));
    selector.add({ __REALTIME_TIMESTAMP: time, _HOSTNAME: "host", ...entry });
  }
  return selector.format(999, isComplete);
}

test("lines keep their order, and name their unit and source", () => {
  expect(select([agent("a\nb"), systemd("c"), kernel("d"), etcd([27, 101])])).toBe(
    [
      "1000 agent host etcd[7]: a",
      "1000 agent host etcd[7]: b",
      "1000 etcd host etcd[7]: c",
      "1000 kernel host kernel: d",
      "1000 etcd host etcd[7]: \u001be\n",
    ].join("\n"),
  );
  expect(select([])).toBe("");
});

test.each([
  ["a whole line", [etcd('{"level":"debug","request":"secret"}')]],
  ["a line that is not text", [etcd([...Buffer.from('{"level":"debug","request":"secret"}')])]],
  ["a first part", [etcd('{"level":"debug","request":"secret', { _LINE_BREAK: "line-max" })]],
  ["a middle part", [etcd("panic: secret", { _LINE_BREAK: "line-max" })]],
  ["a last part", [etcd('panic: secret"}')]],
  ["the part that a killed etcd was writing", [etcd("secret", { _LINE_BREAK: "eof" })]],
])("%s of a debug line is not stored, nor counted as left out", (_, entries) => {
  expect(select(entries)).toBe("");
});

const trace = [etcd("goroutine 1 [running]:"), etcd("main.main()")];
const listMessages = (entries: JournalEntry[]) => select(entries).match(/(?<=\]: ).*/g);

test.each([
  ['panic: unexpected entry {Term:2 Data:"x"}', {}, ""],
  ['\tpanic: again {Data:"x"}', {}, ""],
  ["panic: long", { _LINE_BREAK: "line-max" }, "…"],
])("%j is stored before a stack trace, and a debug line's part is not", (text, more, mark) => {
  const debug = [etcd('{"level":"debug","request":"', { _LINE_BREAK: "line-max" })];
  const parts = [etcd("panic: secret", { _LINE_BREAK: "line-max" }), etcd('panic: secret"}')];
  const first = text.startsWith("\t") ? ["panic: first [recovered]"] : [];
  expect(
    listMessages([
      ...debug,
      ...parts,
      ...first.map((each) => etcd(each)),
      etcd(text, more),
      ...trace,
    ]),
  ).toEqual([...first, text + mark, "goroutine 1 [running]:", "main.main()"]);
});

test("a part that imitates a stack trace, or is apart from one, is no panic", () => {
  const part = etcd('panic: secret"}');
  const header = etcd("goroutine 1 [running]:", { _LINE_BREAK: "line-max" });
  expect(select([part, header])).toBe("");
  expect(select([part, etcd('{"level":"debug"}'), ...trace])).not.toContain("secret");
});

test("a flood hides neither the agent's lines, nor a crash, nor the newest lines", () => {
  const crash = [
    etcd('{"level":"panic","msg":"tocommit is out of range"}'),
    etcd("panic: tocommit is out of range {Index:5}"),
    ...many(30_000, (at) => etcd(`\t/src/raft/log.go:${at} +0x1d`)),
    systemd("Main process exited"),
  ];
  const entries = [
    agent("waiting"),
    ...crash,
    ...many(9000, warning),
    ...many(30_000, () => kernel("I/O")),
  ];
  const text = select(entries);
  const [note, noted, ...lines] = text.trimEnd().split("\n");
  expect(lines.slice(0, 104).map((line) => line.split("]: ")[1])).toEqual(
    [agent("waiting"), ...crash.slice(0, 102), ...crash.slice(-1)].map(({ MESSAGE }) => MESSAGE),
  );
  expect(text).toContain('"n":8999,');
  expect(text).not.toContain('"n":0,');
  const countKept = (unit: string) => lines.filter((line) => line.includes(` ${unit} host`)).length;
  expect([note, noted]).toEqual([
    `999 note too many lines, so some were left out: ${crash.length + 9000 - countKept("etcd")} of etcd, ${30_000 - countKept("kernel")} of kernel`,
    "999 noted etcd kernel",
  ]);
});

test("a flood of every kind fills the limit, and no more", () => {
  const long = "x".repeat(100);
  const floods = [agent(long), systemd(long), kernel(long), warning(0)];
  const bytes = Buffer.byteLength(select(many(9000, () => floods).flat(), false));
  expect(bytes).toBeLessThanOrEqual(maxLogUploadBytes);
  expect(bytes).toBeGreaterThan(maxLogUploadBytes - 2000);
});

test("a read that was cut short is noted", () => {
  expect(select([], false)).toBe("999 note the oldest lines were not read in time\n");
});

test("lines keep the journal's order when the clock is set back, and across a reboot", () => {
  const line = (text: string, _BOOT_ID: string, uptime: number, ms: number) => ({
    ...(text === "c" ? etcd(text) : agent(text)),
    _BOOT_ID,
    __MONOTONIC_TIMESTAMP: String(uptime),
    __REALTIME_TIMESTAMP: String(1000 * ms),
  });
  const stepped = [line("a", "1f", 7, 1200), line("b", "1f", 8, 1400), line("c", "1f", 9, 1100)];
  expect(listMessages([...stepped, line("d", "2f", 1, 9000)])).toEqual(["a", "b", "c", "d"]);
});
