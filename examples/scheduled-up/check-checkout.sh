#!/bin/bash
# Fails unless this checkout contains the commit that the stack was last updated from. A run from an
# older checkout would delete newer resources.
set -euo pipefail

# A failed update may have changed anything or nothing, so it counts beside the last successful one.
commits=$(pulumi stack history --json --page-size 0 | node -p '
  const updates = JSON.parse(fs.readFileSync(0)).filter(({ kind }) => kind === "update");
  const count = updates.findIndex(({ result }) => result === "succeeded") + 1 || updates.length;
  updates.slice(0, count).map(({ environment }) => environment?.["git.head"] || "none").join(" ")')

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
