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
  const [note, ...lines] = text.trimEnd().split("\n");
  expect(lines.slice(0, 104).map((line) => line.split("]: ")[1])).toEqual(
    [agent("waiting"), ...crash.slice(0, 102), ...crash.slice(-1)].map(({ MESSAGE }) => MESSAGE),
  );
  expect(text).toContain('"n":8999,');
  expect(text).not.toContain('"n":0,');
  expect(note).toBe(
    `999 note ${entries.length - lines.length} lines were left out, as there were too many`,
  );
});

test("a flood of every kind fills the limit, and no more", () => {
  const long = "x".repeat(100);
  const floods = [agent(long), systemd(long), kernel(long), warning(0)];
  const bytes = Buffer.byteLength(select(many(9000, () => floods).flat(), false));
  expect(bytes).toBeLessThanOrEqual(maxLogUploadBytes);
  expect(bytes).toBeGreaterThan(maxLogUploadBytes - 2000);
});

test("a read that was cut short is noted", () => {
  expect(select([], false)).toBe(
    "999 note 0 lines were left out, and older ones were not read in time\n",
  );
});
