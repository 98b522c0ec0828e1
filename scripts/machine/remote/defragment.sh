#!/bin/sh
# Defragments one endpoint after another. Given them all, etcdctl would go on to the next after its
# timeout, while the last is still at work. Arguments: the endpoints, then etcdctl with its flags.
set -f
IFS=,
endpoints=$1
shift
stop() {
  echo "stopped at $1, which may be down, or still defragmenting: see \`etcd-cluster status\`. To defragment only some members, give --endpoints" >&2
  exit 1
}
for endpoint in $endpoints; do
  # While one member is down, a defragmentation would take a second out of service.
  for each in $endpoints; do
    timeout 10 "$@" "--endpoints=$each" endpoint status > /dev/null || stop "$each"
  done
  "$@" "--endpoints=$endpoint" defrag || stop "$endpoint"
done
