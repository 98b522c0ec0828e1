/** The `nospace` fault: fills etcd's database until it raises the NOSPACE alarm. */

import { runOnMember } from "./processes.ts";
import type { LabMember } from "./members.ts";

/**
 * Fills the database with history. The agents would compact overwritten values in time, so it writes
 * new keys, and deletes them just below the quota: the last seconds are never compacted early. Runs
 * in the member's machine with the agent's certificate.
 */
const fillDatabaseScript = `
set -u
value=$(mktemp)
trap 'rm -f "$value"' EXIT
head -c 1500000 /dev/zero | tr '\\0' x > "$value"
fill() {
  i=0
  failed=0
  while :; do
    if said=$(etcdctl put "fault/fill/$1/$i" < "$value" 2>&1 > /dev/null); then
      i=$((i + 1))
      failed=0
      continue
    fi
    case $said in
      *'database space exceeded'*) echo "$i"; return 0 ;;
    esac
    # A busy disk makes single puts fail; only failing all the time is a fault of another kind.
    failed=$((failed + 1))
    [ "$failed" -lt 20 ] || { echo "$said" >&2; return 1; }
    sleep 0.2
  done
}
fill 1 & one=$!
fill 2 & two=$!
fill 3 & three=$!
quota=$(sed -n 's/^ETCD_QUOTA_BACKEND_BYTES=//p' /etc/etcd/etcd.env)
while kill -0 "$one" 2> /dev/null; do
  used=$(etcdctl endpoint status -w json | grep -o '"dbSizeInUse":[0-9]*' | cut -d: -f2)
  [ $((quota - used)) -gt 24000000 ] || break
  sleep 0.2
done
delete_keys() {
  for _ in $(seq 60); do
    etcdctl del --prefix fault/fill/ > /dev/null && return 0
    sleep 1
  done
  return 1
}
delete_keys && wait "$one" && wait "$two" && wait "$three" && delete_keys`;

/** Writes through one member, and resolves when etcd rejects a write for lack of space. */
export async function fillDatabaseToQuota(
  member: LabMember,
  log: (line: string) => void,
): Promise<void> {
  log(`filling the database through ${member.name}; this takes a minute or two`);
  const stdout = await runOnMember(member, ["bash", "-c", fillDatabaseScript], {
    timeoutSeconds: 600,
  });
  const values = stdout.trim().split("\n").map(Number);
  const sum = values.reduce((one, other) => one + other, 0);
  log(`etcd accepted ${sum} values, and refused the next one for lack of space`);
}
