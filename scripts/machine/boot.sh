#!/bin/sh
# First boot of a member's machine: fetches the approved desired state and what it names, each checked by its hash, and hands over to
# the agent. cloud-init runs it at every boot; once it has succeeded, it does nothing. Credentials are in this shell and in pipes, never
# in argv or files. A machine keeps the script that it was launched with, so every agent must work with what older ones leave.
set -eu
umask 022

cluster='@CLUSTER@'
member='@MEMBER@'
bucket='@BUCKET@'
region='@REGION@'

metadata=${ETCD_BOOT_METADATA:-http://169.254.169.254/latest}
root=${ETCD_BOOT_ROOT:-}
base=$root/opt/etcd-cluster
state=$root/etc/etcd-cluster
case $region in cn-*) domain=amazonaws.com.cn ;; *) domain=amazonaws.com ;; esac
storage=${ETCD_BOOT_STORAGE:-https://$bucket.s3.$region.$domain}

# Seconds after which a failing attempt starts over: another desired state may have been approved meanwhile.
patience=${ETCD_BOOT_PATIENCE_SECONDS:-60}
started=$(date +%s)

say() { printf '== boot: %s (%d s)\n' "$*" "$(($(date +%s) - started))"; }

[ ! -e "$state/booted" ] || exit 0
# It never gives up: to EC2 the machine is healthy, so its group would not replace it, and without sshd you cannot log in.
if [ "${1:-}" != once ]; then
  until sh "$0" once; do
    say 'not done; retrying'
    sleep "${ETCD_BOOT_PAUSE_SECONDS:-10}"
  done
  exit 0
fi

# The role's credentials as curl options, one per line, for `curl --config -`.
credentials() {
  token=$(curl -sf -m 5 -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 900' "$metadata/api/token") || return 1
  look() {
    printf 'header = "X-aws-ec2-metadata-token: %s"\n' "$token" | curl -sf -m 5 --config - "$metadata/meta-data/$1"
  }
  role=$(look iam/security-credentials/) || return 1
  look "iam/security-credentials/$role" | python3 -c '
import json, sys
c = json.load(sys.stdin)
print("user = \"%s:%s\"" % (c["AccessKeyId"], c["SecretAccessKey"]))
print("header = \"X-Amz-Security-Token: %s\"" % c["Token"])
'
}

# fetch KEY FILE SECONDS: one attempt to get an object.
fetch() {
  secret=$(credentials) || { say 'the metadata service gives no credentials yet'; return 1; }
  answer=$(printf '%s\n' "$secret" | curl -s -m "$3" --connect-timeout 5 --config - --aws-sigv4 "aws:amz:$region:s3" \
    -o "$2" -w '%{http_code}' "$storage/$1") || answer="no answer ($?)"
  [ "$answer" = 200 ] || { say "$1: $answer"; return 1; }
}

# persist WHAT COMMAND...: repeats a command until it succeeds or the attempt runs out of time.
persist() {
  what=$1
  shift
  pause=1
  until "$@"; do
    if [ $(($(date +%s) - started)) -ge "$patience" ]; then
      say "gave up: $what"
      # The group replaces a stopped machine with one of the type that is configured by then.
      [ -z "${misplaced:-}" ] || systemctl poweroff
      exit 1
    fi
    sleep "$pause"
    [ "$pause" -ge 5 ] || pause=$((pause + 1))
  done
}

matches() { printf '%s  %s\n' "$1" "$2" | sha256sum --check --status; }

# One attempt to learn the approved desired state; leaves its hash in $wanted and the document in $state.
desired_state() {
  misplaced=
  pointed_at approved || return 1
  runs_here && return 0
  # The last machine had a different architecture; this one booted before the member's turn.
  say 'the approved state does not run on this processor: using what Pulumi wants'
  pointed_at wanted || return 1
  runs_here && return 0
  say 'that does not run here either'
  misplaced=yes
  return 1
}

# Whether the programs of $document are for this machine.
runs_here() {
  case $(uname -m) in
    aarch64) grep -q '"architecture":"arm64"' "$document" ;;
    *) ! grep -q '"architecture":"arm64"' "$document" ;;
  esac
}

# The document that a pointer names.
pointed_at() {
  fetch "config/$member/$1" "$state/approved.new" 20 || return 1
  # Until the member has started once, it follows what Pulumi wants.
  [ "$(cat "$state/approved.new")" != wanted ] || fetch "config/$member/wanted" "$state/approved.new" 20 || return 1
  wanted=$(cat "$state/approved.new")
  printf '%s\n' "$wanted" | grep -Eqx '[0-9a-f]{64}' || { say 'the approved pointer is not a hash'; return 1; }
  document=$state/config/$wanted.json
  [ -e "$document" ] && matches "$wanted" "$document" && return 0
  fetch "config/$member/$wanted.json" "$document.new" 20 || return 1
  matches "$wanted" "$document.new" || { say 'the desired state has the wrong hash'; return 1; }
  mv "$document.new" "$document"
}

# One attempt to fetch and unpack an artifact to $base/store/<sha256>; it gets that name only when it is on the disk.
artifact() {
  place=$base/store/$1
  [ -d "$place" ] && return 0
  work=$base/store/.$1.$$
  rm -rf "$work"
  mkdir -p "$work/content"
  fetch "artifacts/$1" "$work/archive" 300 || return 1
  matches "$1" "$work/archive" || { say "artifact $1 has the wrong hash"; return 1; }
  shift
  tar --no-same-owner -xf "$work/archive" -C "$work/content" "$@" || return 1
  find "$work/content" ! -type l -exec sync {} + || return 1
  mv -T "$work/content" "$place" && rm -rf "$work"
}

# The processor that a program is for, from its header.
processor() { od -An -tx1 -j18 -N2 "$1"; }

# point LINK TARGET: repoints a symlink atomically.
point() { ln -sfn "$2" "$1.new" && mv -T "$1.new" "$1"; }

exec 9> "$root/run/etcd-cluster-boot.lock"
flock 9

say "member $member of $cluster"
mkdir -p "$state/config" "$base/store" "$base/etcd"
persist 'the approved desired state' desired_state
mv "$state/approved.new" "$state/approved"
names=$(python3 -c '
import json, re, sys
d = json.load(open(sys.argv[1]))
a = d["artifacts"]
if d["schema"] != 1 or [d["cluster"], d["member"], d["bucket"], d["region"]] != sys.argv[2:]:
    sys.exit("the desired state is not for this machine")
words = [a["node"]["sha256"], a["agent"]["sha256"], a["etcd"]["sha256"], a["etcd"]["version"]]
if not all(re.fullmatch("[0-9a-f.]+", w) for w in words):
    sys.exit("the desired state names no artifacts")
print(*words)
' "$document" "$cluster" "$member" "$bucket" "$region")
# shellcheck disable=SC2086 # four words, checked above
set -- $names
say "desired state $wanted; etcd $4"

# In parallel, because each waits for the network. Only the binaries of Node and etcd are unpacked.
persist node artifact "$1" --strip-components=1 --wildcards '*/bin/node' & node=$!
persist etcd artifact "$3" --strip-components=1 --wildcards '*/etcd' '*/etcdctl' '*/etcdutl' & etcd=$!
persist agent artifact "$2"
wait "$node"
wait "$etcd"
# An agent that cannot start could not fetch a corrected archive either.
if [ "$(processor "$base/store/$1/bin/node")" != "$(processor /bin/sh)" ]; then
  say "the Node of artifact $1 is for another processor"
  exit 1
fi
point "$base/node" "store/$1"
point "$base/agent" "store/$2"
point "$base/etcd/$4" "../store/$3"
point "$base/etcd/current" "$4"
mkdir -p "$root/usr/local/bin"
for program in etcdctl etcdutl; do point "$root/usr/local/bin/$program" "$base/etcd/current/$program"; done
say 'artifacts are in place'

# The uid is fixed, because the files on the volume outlive the machine.
getent passwd etcd > /dev/null ||
  useradd --uid 2379 --user-group --home-dir /var/lib/etcd --no-create-home --shell /usr/sbin/nologin etcd
cat > "$state/boot.env" << ENV
CLUSTER=$cluster
MEMBER=$member
BUCKET=$bucket
REGION=$region
ENV
cat > "$root/usr/local/bin/etcd-agent.new" << 'WRAPPER'
#!/bin/sh
# Use the system's certificate authorities. DEP0123: gRPC dials members by address, which is fine for TLS.
export NODE_USE_SYSTEM_CA=1 NODE_COMPILE_CACHE=/var/cache/etcd-cluster/compiled
exec /opt/etcd-cluster/node/bin/node --disable-warning=DEP0123 /opt/etcd-cluster/agent/agent.js "$@"
WRAPPER
chmod 0755 "$root/usr/local/bin/etcd-agent.new"
mv "$root/usr/local/bin/etcd-agent.new" "$root/usr/local/bin/etcd-agent"
cp "$base"/agent/systemd/* "$root/etc/systemd/system/"
# Debian installs its security updates by itself. Each member has a day of the week for that, and does not make up for a missed one: what
# an update breaks, or restarts, is never broken or restarted on two members at once.
timer=$root/etc/systemd/system/apt-daily-upgrade.timer.d
day=$(echo Mon Tue Wed Thu Fri Sat Sun | cut -d ' ' -f "$(((${member#m} - 1) % 7 + 1))")
mkdir -p "$timer"
printf '[Timer]\nOnCalendar=\nOnCalendar=%s 06:00\nRandomizedDelaySec=1h\nPersistent=false\n' "$day" > "$timer/etcd-cluster.conf"
systemctl daemon-reload
systemctl enable --quiet agent-boot.service
systemctl start --no-block agent-boot.service
say 'the agent takes over'
# Until the links, the units and the wrapper are on the disk, the next boot has to write them again.
sync -f "$base"
touch "$state/booted"
