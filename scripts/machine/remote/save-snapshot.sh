#!/bin/sh
# Saves a snapshot with the same lock and folder as the agent's backups, and writes it to stdout.
# Fails unless etcd keeps enough room to grow to its quota (a third of the volume).
cd "$1" && shift || exit
df --output=avail,size . | tail -n 1 | awk '{ exit $1 < $2 / 3 + 524288 }' || { echo "the data volume has no room for a copy" >&2; exit 1; }
rm -rf upkeep/backup
mkdir -p upkeep && mkdir -m 700 upkeep/backup
trap 'rm -rf upkeep/backup' EXIT
nice -n 19 "$@" "$PWD/upkeep/backup/snapshot.db" >upkeep/backup/output && sed '1d; s/^/etcd-cluster-message:/' upkeep/backup/output >&2 && cat upkeep/backup/snapshot.db
