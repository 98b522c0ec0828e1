#!/bin/bash
# Fails unless this checkout contains the commit that the stack was last updated from. A run from an
# older checkout would delete newer resources.
set -euo pipefail

commit=$(pulumi stack history --json --page-size 0 |
  node -p 'JSON.parse(fs.readFileSync(0)).find(({ kind }) => kind === "update")?.environment?.["git.head"] ?? ""')

if [[ -z $commit ]]; then
  echo "Nothing was renewed: the stack's last update did not run in a git checkout. Run \`pulumi up\` once from the branch that this job uses." >&2
  exit 1
fi
if ! git merge-base --is-ancestor "$commit" HEAD; then
  echo "Nothing was renewed: the stack was last updated from commit $commit, which this checkout lacks. Update the checkout, with its whole history. If that commit was squashed or never merged, run \`pulumi up\` once from the branch that this job uses." >&2
  exit 1
fi
