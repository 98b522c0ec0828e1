/** Tests that a reader on call finds the alarms first, and every runbook in one table. */

import { loadManualSections } from "../../../scripts/cli/commands/runbook.ts";
import { sectionsOf } from "../../e2e/runbooks/rehearsals.ts";

const sections = sectionsOf("operations.md");

test("operations.md begins with the alarms", () => {
  expect(sections[1]?.anchor).toBe("when-an-alarm-is-raised");
});

test("its table links to every procedure that `etcd-cluster runbook` lists", () => {
  const table = sections.find(({ anchor }) => anchor === "runbooks")?.text ?? "";
  const missing = loadManualSections()
    .filter(({ summary, isAlarm }) => summary !== undefined && !isAlarm)
    // A page's first section has the page's own address.
    .map(({ page, name, text }) => (text.startsWith("# ") ? page : `${page}#${name}`))
    .filter((address) => !table.includes(`](${address})`));
  expect(missing).toEqual([]);
});
