# Defragments one endpoint after another. Given them all, etcdctl would go on to the next after its
# timeout, while the last is still at work. Arguments: the endpoints, then etcdctl with its flags.
set -f
IFS=,
endpoints=$1
shift
for endpoint in $endpoints; do
  # Without this check, a member that is down would be waited for as long as a defragmentation.
  timeout 10 "$@" "--endpoints=$endpoint" endpoint status > /dev/null &&
    "$@" "--endpoints=$endpoint" defrag && continue
  echo "stopped at $endpoint, which may be down, or still defragmenting: see \`etcd-cluster status\`. To defragment only some members, give --endpoints" >&2
  exit 1
done
