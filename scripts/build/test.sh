#!/usr/bin/env bash
# Installs what is missing, then runs all tests. Usage: test.sh [a suite of test/suites.tsv]
# With --debian, it only installs the Debian packages that the tests need.
set -o errexit -o nounset -o pipefail

# A run ends with its totals, also when the set-up fails.
trap 'printf "\nThe set-up of the tests has failed.\n0 passed, 1 failed\n"' ERR

cd "$(dirname "$0")/../.."
# Tests run make as a user would, not as a part of the make that started this script.
unset MAKEFLAGS MAKELEVEL MAKEOVERRIDES MFLAGS
run=(node_modules/.bin/node --disable-warning=ExperimentalWarning scripts/build/test.ts "$@")
[ "${1:-}" != release ] || run=("${run[@]:0:2}" scripts/build/testRelease.ts)

# Only root can install Debian packages and run the lab. Other users get every suite whose needs do not begin with "root".
needs=$(awk -F '\t' -v suite="${1:-}" '$1 == suite {print $3}' test/suites.tsv)
if [[ "$needs" = nothing || ("$(id -u)" -ne 0 && "${needs:-root}" != root*) ]]; then
  make --silent node_modules/.package-lock.json
  exec "${run[@]}"
fi

if [ "${1:-}" = --debian ]; then
  bash lab/cli/preflight.sh --debian
  run=(true)
else
  bash lab/cli/preflight.sh
fi
if ! command -v shellcheck >/dev/null || ! command -v flake8 >/dev/null || ! command -v jq >/dev/null; then
  printf '== apt: shellcheck flake8 jq\n'
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends shellcheck flake8 jq >/dev/null
fi
if [ ! -x /usr/sbin/sshd ]; then
  # The tests of remote commands start an sshd of their own, on loopback. Installing it must not start the system's.
  printf '== apt: openssh-server\n'
  policy=/usr/sbin/policy-rc.d
  if [ -e "$policy" ]; then
    policy=
  else
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod +x "$policy"
  fi
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends openssh-server >/dev/null
  [ -z "$policy" ] || rm -f "$policy"
  trap - EXIT
fi
exec "${run[@]}"
