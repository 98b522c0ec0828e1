#!/bin/bash
# Usage: check-checkout.sh [--target PATTERN]...   with the targets that you have added to the job
# Fails if the job could delete resources that this checkout lacks: because it is older than the
# stack's last update, or because changes were deployed without a commit.
set -euo pipefail

# Only a successful update of the whole stack leaves nothing of earlier ones. The job's own runs,
# which have this message, bring no uncommitted work, even if their checkout has stray files.
# Without the flag --message, an update has the subject of its commit, which may be the same.
summary=$(pulumi stack history --json --page-size 0 | node -p '
  const updates = JSON.parse(fs.readFileSync(0))
    .filter(({ kind }) => kind === "update")
    .map(({ result, message, environment }) => ({ ...environment, result, message }))
    .map((update) => ({ ...update, isJob: update.message === "etcd-renewal" && "pulumi.flag.message" in update }));
  const isWhole = (update) =>
    update.result === "succeeded" &&
    !update.isJob &&
    !["target", "target-replace", "exclude"].some((flag) => "pulumi.flag." + flag in update);
  const counted = updates.slice(0, updates.findIndex(isWhole) + 1 || updates.length);
  const isDirty = counted.some((update) => !update.isJob && update["git.dirty"] !== "false");
  [isDirty, ...new Set(counted.map((update) => update["git.head"] || "none"))].join(" ")')
read -r is_dirty commits <<<"$summary"

for commit in ${commits:-none}; do
  if [[ $commit == none ]]; then
    echo "Nothing was renewed: a recent update of the stack did not run in a git checkout. Run \`pulumi up\` once from the branch that this job uses." >&2
    exit 1
  fi
  if ! git merge-base --is-ancestor "$commit" HEAD; then
    echo "Nothing was renewed: the stack was updated from commit $commit, which this checkout lacks. Update the checkout, with its whole history. If that commit was squashed or never merged, run \`pulumi up\` once from the branch that this job uses." >&2
    exit 1
  fi
done

[[ $is_dirty == true ]] || exit 0

# Pulumi gives a replacement's steps other names than "delete". An expiry marker holds only a date.
if ! deleted=$(pulumi preview --json --non-interactive --target '**etcd-cluster:index:**' "$@" | node -p '
  const { steps = [], diagnostics = [] } = JSON.parse(fs.readFileSync(0));
  for (const { severity, message } of diagnostics) if (severity === "error") console.error(message);
  const marker = /etcd-cluster:index:BackupBucket.[^:]+:[^:]+:BucketObjectv2::.+-expiry-/;
  steps.filter(({ op, urn }) => op === "delete" && !marker.test(urn)).map(({ urn }) => "  " + urn).join("\n")'); then
  echo "Nothing was renewed: the preview has failed, so it is not known what this job would delete. Mend the error above." >&2
  exit 1
fi
if [[ -n $deleted ]]; then
  echo "Nothing was renewed: the stack was updated with uncommitted changes, and this job would delete:
$deleted
To keep them, commit those changes and update this checkout. To delete them, run \`pulumi up\` once from a clean checkout." >&2
  exit 1
fi
