#!/bin/sh
# /usr/local/bin/etcd-agent: starts the agent, but leaves `status` to the one that is running.
# The agent installs this file over boot.sh's shorter one, so machines get it without being replaced.
root=${ETCD_AGENT_ROOT:-}
socket=$root/run/etcd-cluster/status.sock
saved=$root/run/etcd-cluster/status.json

# Exits, unless no agent is listening, or it has failed: a new one then reports the reason.
ask_running_agent() {
  seconds=25
  [ ! -s "$saved" ] || seconds=10
  answer=$(curl -qsf --noproxy '*' -m "$seconds" --unix-socket "$socket" localhost)
  case $? in
    0) ;;
    28) # curl has timed out.
      if [ ! -s "$saved" ]; then
        echo "its agent is running, but has not answered in $seconds s" >&2
        exit 1
      fi
      age=$(($(date +%s) - $(date -r "$saved" +%s)))
      answer=$(sed "s/^{/{\"ageMs\":$((age > 0 ? 1000 * age : 0)),/" "$saved")
      ;;
    *) return ;;
  esac
  printf '%s\n' "$answer"
  exit
}

# A viewer's `status` and `status --watch`, as components/contract/api/agentWire.ts encodes them.
once=WyIvdXNyL2xvY2FsL2Jpbi9ldGNkLWFnZW50Iiwic3RhdHVzIl0=
repeated=WyJzaCIsIi1jIiwid2hpbGUgXCIkQFwiIDI+JjEgfCB0YWlsIC1uIDE7IGRvIHNsZWVwIDI7IGRvbmUiLCJzaCIsIi91c3IvbG9jYWwvYmluL2V0Y2QtYWdlbnQiLCJzdGF0dXMiXQ==
case "$*" in
  status | "view "*" $once") ask_running_agent ;;
  "status --follow" | "view "*" $repeated")
    # The stream ends when the agent exits or stalls. `tail` fails once the reader is gone.
    while "$0" status 2>&1 | tail -n 1; do
      sleep 2
      curl -qsfN --noproxy '*' --speed-limit 1 --speed-time 3 --unix-socket "$socket" localhost/follow | grep --line-buffered '}$'
    done
    exit 0
    ;;
esac

# Use the system's certificate authorities. DEP0123: gRPC dials members by address, which is fine for TLS.
export NODE_USE_SYSTEM_CA=1 NODE_COMPILE_CACHE="$root/var/cache/etcd-cluster/compiled"
exec "$root"/opt/etcd-cluster/node/bin/node --disable-warning=DEP0123 "$root"/opt/etcd-cluster/agent/agent.js "$@"
