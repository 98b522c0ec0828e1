/** Tests the list of runbooks, their suggestions, and the filter of `logs`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { formatAlarmTable as describeAlarms } from "../../../../scripts/cli/commands/alarms.ts";
import { buildJournalUnitFlags, parseUnitAliases } from "../../../../scripts/cli/commands/logs.ts";
import {
  loadManualSections,
  formatRunbookList,
  suggestRunbooks,
} from "../../../../scripts/cli/commands/runbook.ts";
import { filterAgentMessages } from "../../../../scripts/cli/remote/agentCalls.ts";

const all = loadManualSections();

test("the list has only runbooks, each with a description, in 80 columns", () => {
  const list = formatRunbookList(all);
  assert.match(
    list,
    /^ {2}no-space\n {6}etcd has raised its NOSPACE alarm and accepts no writes$/m,
  );
  assert.match(list, /^ {2}grow\n {6}Add members$/m);
  assert.doesNotMatch(list, /^ {2}(glossary|operations)$|^.{81}|^ {2}\S+$(?!\n {6}\S)/m);
  const unlisted = all.filter(
    ({ page, text, summary }) => page.startsWith("runbooks/") && text.startsWith("## ") && !summary,
  );
  assert.deepEqual(
    unlisted.map(({ name }) => name),
    [],
    "add <!-- summary: … --> below the heading",
  );
});

test("a part of a name, or a typo, gets suggestions", () => {
  assert.deepEqual(suggestRunbooks("revert", all), ["revert-a-prefix"]);
  assert.deepEqual(suggestRunbooks("Downgrad", all), ["downgrade"]);
  assert.deepEqual(suggestRunbooks("fsnyc-slow", all), ["fsync-slow"]);
  for (const typed of ["", "x", "zookeeper"]) assert.deepEqual(suggestRunbooks(typed, all), []);
});

test("a raised alarm points to commands, not to files of the checkout", () => {
  const AlarmDescription =
    "Follow docs/runbooks/members.md#repair-a-corrupt-member. (docs/operations.md#corrupt)";
  const text = describeAlarms(
    "dev",
    [{ AlarmName: "dev-corrupt", StateValue: "ALARM", AlarmDescription }],
    0,
  );
  assert.equal(
    text.split("\n").at(-1),
    "  dev-corrupt: Follow `etcd-cluster runbook repair-a-corrupt-member`. (`etcd-cluster runbook corrupt`)",
  );
});

test("logs shows all units, or the named ones", () => {
  assert.equal(buildJournalUnitFlags().length, 6);
  assert.deepEqual(buildJournalUnitFlags(parseUnitAliases("Agent, etcd.service,etcd-upkeep")), [
    "--unit=agent-boot.service",
    "--unit=etcd.service",
    "--unit=etcd-upkeep.service",
  ]);
  for (const typed of ["sshd", ""]) {
    assert.throws(
      () => parseUnitAliases(typed),
      /expected one of etcd, agent, upkeep, volume, boot/,
    );
  }
});

test("an agent's internals need --verbose, and its warnings do not", () => {
  const [detail, warning] = [
    "detail: survivor.db holds revision 55",
    "x.db is not a usable backup",
  ];
  const stderr = `progress: 5 entries\n${detail}\n${warning}\n`;
  assert.deepEqual(filterAgentMessages(stderr, false), [warning]);
  assert.deepEqual(filterAgentMessages(stderr, true), [detail, warning]);
});
