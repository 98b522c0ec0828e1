/** Describes a revert: its command, its plan, and the keys that it did not write. */

import { getSelectedName } from "../../../components/contract/api/keySelection.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { formatKeyOrValue } from "../terminal/untrustedText.ts";
import type { RevertRequest } from "./interruptedRevert.ts";
import type { SkippedKey, RevertPlan, RevertWrite } from "./plan.ts";

export function formatRevertCommand(request: RevertRequest): string {
  const { at, beforeRevision = "", onlyMissing } = request;
  const [option, name] = ["key" in request ? "--key" : "--prefix", getSelectedName(request)];
  // As a word of its own, `--` would be taken for the end of the options.
  const keys = name === "--" ? [`${option}=${name}`] : [option, name];
  const when = at === undefined ? ["--before-revision", beforeRevision] : ["--at", at];
  const flags = onlyMissing === true ? ["--only-missing"] : [];
  return formatCliCommand("revert", ...keys, ...when, ...flags);
}

/** Names the keys that a revert puts back. */
export function describeRevertedKeys(request: RevertRequest): string {
  const name = formatKeyOrValue(Buffer.from(getSelectedName(request)));
  if ("key" in request) return `the key ${name}${request.onlyMissing ? ", if it is missing," : ""}`;
  return `${request.onlyMissing ? "the missing keys of " : ""}${name}`;
}

const skipReasonLabels: Readonly<Record<SkippedKey["reason"], string>> = {
  leaseEnded: "left alone, because their leases have ended",
  changedMeanwhile: "left alone, because a client has changed them meanwhile",
  tooLarge: "not reverted, because their transactions exceed maxRequestMiB",
  unconfirmed: "perhaps reverted, but etcd did not confirm it",
  notReached: "not reverted yet",
};

/** Formats a title with a count, followed by the first 20 keys. */
function formatKeyList(title: string, all: readonly { readonly key: string }[]): string[] {
  const shown = all
    .slice(0, 20)
    .map(({ key }) => `  ${formatKeyOrValue(Buffer.from(key, "latin1"))}`);
  const more =
    all.length > shown.length
      ? [`  … and ${all.length - shown.length} more; --json lists all`]
      : [];
  return all.length === 0 ? [] : [`${title}: ${all.length}`, ...shown, ...more];
}

/** Lists the keys that were not written, grouped by reason. */
export function describeSkippedKeys(leftAlone: readonly SkippedKey[]): string[] {
  return Object.entries(skipReasonLabels).flatMap(([reason, title]) =>
    formatKeyList(
      title,
      leftAlone.filter((each) => each.reason === reason),
    ),
  );
}

export function describeLateDeletes(keys: readonly string[]): string[] {
  const all = keys.map((key) => ({ key }));
  return formatKeyList("deleted, because their leases have ended since the plan", all);
}

const revertWriteKinds: readonly RevertWrite["kind"][] = ["create", "change", "delete"];

export function describeRevertPlan({ writes, leftAlone }: RevertPlan): string[] {
  const listKind = (kind: string): string[] =>
    formatKeyList(
      kind,
      writes.filter((each) => each.kind === kind),
    );
  const leased = writes.filter(({ isLeased }) => isLeased === true);
  return [
    ...revertWriteKinds.flatMap(listKind),
    ...formatKeyList("of these, with a lease, so perhaps a lock or an election", leased),
    ...describeSkippedKeys(leftAlone),
  ];
}
