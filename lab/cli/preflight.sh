#!/usr/bin/env bash
# Checks the lab's prerequisites and reports all missing ones at once, then installs what apt and
# npm can provide. Written in Bash because it runs before Node is installed.
# Usage: preflight.sh [--check | --debian]     --check: install nothing; --debian: skip `npm ci`
set -o errexit -o nounset -o pipefail

cd "$(dirname "$0")/../.."
readonly mode="${1:-install}"
readonly cache="${XDG_CACHE_HOME:-$HOME/.cache}/etcd-cluster"
# A machine with 4 GiB shows less, because its firmware and kernel keep a part.
readonly memory_mib_wanted=3584
readonly recipe="To get a disposable Debian machine: docs/lab.md#a-disposable-debian-machine"
export PATH="$PATH:/usr/local/sbin:/usr/sbin:/sbin"
problems=()

problem() { problems+=("$1"); }
have() { command -v "$1" >/dev/null 2>&1; }

# version_at_least HAVE WANTED
version_at_least() { [ "$(printf '%s\n%s\n' "$2" "$1" | sort -V | head -n 1)" = "$2" ]; }

check_program() { # name, wanted version, version command, remedy
  local version
  if ! version=$($3 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)+' | head -n 1) || [ -z "$version" ]; then
    problem "$1 is missing; needed: $2 or newer. $4"
  elif ! version_at_least "$version" "$2"; then
    problem "$1 is $version; needed: $2 or newer. $4"
  fi
}

check_tools() {
  check_program node 20.0 "node --version" "Install it from nodejs.org or your distribution."
  check_program npm 9.0 "npm --version" "It comes with Node."
  ! have python3 || check_program python3 3.11 "python3 --version" "Debian 12 and newer have it."
}

refuse_host() {
  printf 'This host cannot run the lab, because %s.\n%s\n' "$1" "$recipe" >&2
  exit 1
}

# No installation helps these hosts, and the other checks would fail on them with obscure errors.
check_platform() {
  [ "$(uname -s)" = Linux ] || refuse_host "the lab's machines are Linux containers, and this is $(uname -s)"
  # binfmt_misc knows an emulator by the ELF header of amd64 programs.
  [ "$(uname -m)" = x86_64 ] || grep -qs '^magic 7f454c46.*3e00$' /proc/sys/fs/binfmt_misc/* ||
    refuse_host "the lab's programs are built for amd64, and this is $(uname -m)"
}

# Try each kernel feature: a container's kernel may have one that the container may not use.
# A check whose program is missing is repeated after the installation.

check_mounts() {
  local -r scratch=$(mktemp -d)
  # shellcheck disable=SC2016 # expanded by the inner shell
  unshare --mount --propagation private bash -c '
    mount -t tmpfs scratch "$1" && mkdir "$1"/{lower,upper,work,root} &&
      mount -t overlay probe -o "lowerdir=$1/lower,upperdir=$1/upper,workdir=$1/work" "$1/root"' \
    bash "$scratch" 2>/dev/null || problem "mount namespaces with an overlay file system cannot be made. Load the module overlay; run outside a restricted container."
  if have losetup && ! { truncate -s 1M "$scratch/disk" && device=$(losetup --find --show "$scratch/disk" 2>/dev/null); }; then
    problem "no loop devices (losetup). Load the module loop, or give the container access to /dev/loop-control and /dev/loop*."
  else
    [ -z "${device:-}" ] || losetup --detach "$device"
  fi
  rm -rf "$scratch"
  grep -qw ext4 /proc/filesystems || modprobe ext4 2>/dev/null || problem "the kernel has no ext4. Use one that has it, for example Debian's."
}

check_groups() {
  local folder made=no
  for folder in /sys/fs/cgroup /sys/fs/cgroup/unified; do
    [ -e "$folder/cgroup.procs" ] || continue
    if mkdir "$folder/ecl-preflight-$$" 2>/dev/null; then
      made=yes
      [ -e "$folder/ecl-preflight-$$/cgroup.kill" ] || problem "control groups cannot be killed as a whole (cgroup.kill). Use Linux 5.14 or newer."
      rmdir "$folder/ecl-preflight-$$"
    fi
  done
  [ "$made" = yes ] || problem "no control groups of version 2 can be made below /sys/fs/cgroup. Mount them writable."
}

check_network() {
  have ip || return 0
  local -r name="ecl-preflight-$$"
  if ! ip netns add "$name" 2>/dev/null; then
    problem "network namespaces cannot be made (ip netns add). Run as root, outside a restricted container."
    return
  fi
  ip -n "$name" link add ecl-pf0 type veth peer name ecl-pf1 2>/dev/null || problem "no veth devices. Load the module veth."
  ip -n "$name" link add ecl-pfb type bridge 2>/dev/null || problem "no bridge devices. Load the module bridge."
  if have nft; then
    ip netns exec "$name" nft -f - 2>/dev/null <<'RULES' || problem "nftables with connection tracking and address translation does not work. Load nf_tables, nft_ct and nft_nat."
table inet preflight {
  chain forward {
    type filter hook forward priority 0; policy drop;
    ct state established,related accept
  }
  chain translate {
    type nat hook prerouting priority -100;
  }
}
RULES
  fi
  ip netns del "$name"
}

check_size() {
  local memory disk
  memory=$(awk '/^MemTotal/ {print int($2 / 1024)}' /proc/meminfo)
  [ "$memory" -ge "$memory_mib_wanted" ] || problem "memory: $memory MiB; the lab with three members needs a machine with 4 GiB."
  mkdir -p "$cache"
  disk=$(df --output=avail -m "$cache" | tail -n 1 | tr -d ' ')
  [ "$disk" -ge "$disk_mib_wanted" ] || problem "disk: $disk MiB free at $cache; needed: $disk_mib_wanted MiB. Free some, or set XDG_CACHE_HOME."
}

# package:program pairs. A package is skipped if its program already exists.
readonly wanted=(
  debootstrap:debootstrap systemd-container:systemd-nspawn nftables:nft iproute2:ip dnsmasq-base:dnsmasq
  haproxy:haproxy openssh-client:ssh e2fsprogs:mkfs.ext4 util-linux:nsenter mount:losetup openssl:openssl git:git
  make:make debian-archive-keyring:/usr/share/keyrings/debian-archive-keyring.gpg curl:curl procps:ps
  util-linux-extra:fincore
)

missing_packages() {
  local pair
  for pair in "${wanted[@]}"; do
    case "${pair#*:}" in
      /*) [ -e "${pair#*:}" ] || printf '%s ' "${pair%%:*}" ;;
      *) have "${pair#*:}" || printf '%s ' "${pair%%:*}" ;;
    esac
  done
  # Distributions without apt manage their certificates with other programs.
  ! have apt-get || have update-ca-certificates || printf 'ca-certificates '
  python3 -m pip --version >/dev/null 2>&1 || printf 'python3-pip '
}

npm_is_current() { [ -e node_modules/.package-lock.json ] && ! [ package-lock.json -nt node_modules/.package-lock.json ]; }

give_up_on_problems() {
  [ "${#problems[@]}" -gt 0 ] || return 0
  printf 'This host cannot run the lab yet:\n' >&2
  printf '  - %s\n' "${problems[@]}" >&2
  printf '%s\n' "$recipe" >&2
  exit 1
}

check_host() {
  if [ "$(id -u)" -ne 0 ]; then
    problem "not root: namespaces, mounts and loop devices need it. Run \`sudo -i\`, and make another clone there, so that root owns none of your files."
    return
  fi
  check_mounts
  check_groups
  check_network
}

install_packages() {
  local -r log=$(mktemp)
  printf '== apt: %s\n' "$*"
  if ! { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@"; } >"$log" 2>&1; then
    cat "$log" >&2
    printf 'apt could not install: %s\n' "$*" >&2
    exit 1
  fi
  rm -f "$log"
}

main() {
  local packages what=()
  check_platform
  packages=$(missing_packages)
  [ -z "$packages" ] || what+=("Debian packages (0.3 GB): $packages")
  npm_is_current || what+=("npm packages of package-lock.json (0.7 GB)")
  compgen -G "$cache/engine-*" >/dev/null || what+=("Pulumi and its Node host, unless PATH has a new enough Pulumi: the official release (0.4 GB), or built from tools/ where that cannot be fetched (0.3 GB, and 2 GB in Go's own caches; 2 to 10 minutes)")
  compgen -G "$cache/etcd-*" >/dev/null || what+=("etcd, etcdctl, etcdutl: built from tools/ (0.1 GB; a minute), with Go from its module proxy (0.3 GB) unless PATH has a new enough Go")
  compgen -G "$cache/terraform-provider-aws-*" >/dev/null || what+=("terraform-provider-aws and -tls from conda-forge, with py-rattler from PyPI (0.4 GB to download, 1.5 GB on disk; a minute)")
  compgen -G "$cache/moto-*" >/dev/null || what+=("moto from PyPI (0.2 GB; half a minute)")
  compgen -G "$cache/image/*" >/dev/null || what+=("the Debian 13 machine image (0.5 GB; one to three minutes)")
  disk_mib_wanted=$((2048 + 1024 * ${#what[@]}))

  check_tools
  check_size
  check_host
  [ -z "$packages" ] || have apt-get || problem "there is no apt-get to install these with: $packages"
  give_up_on_problems

  local verdict="This host can run the lab"
  grep -qsx ID=debian /etc/os-release || verdict="The lab is tested only on Debian, but this host passes its checks"
  if [ "${#what[@]}" -gt 0 ]; then
    printf '%s. To be installed, once (keep %s GB of disk free; %s and below %s):\n' \
      "$verdict" "$((disk_mib_wanted / 1024))" "$cache" "$HOME"
    printf '  - %s\n' "${what[@]}"
  elif [ "$mode" = --check ]; then
    printf '%s, and nothing is missing.\n' "$verdict"
  fi
  [ "$mode" != --check ] || return 0

  if [ -n "$packages" ] || ! npm_is_current; then
    set_up
  fi
}

# apt and npm leave cores idle, so etcd's packages are compiled into Go's cache until this script
# ends. lab/toolchain/engine.ts continues with the same settings, and reports any error.
precompile_etcd() {
  go_scratch=$(mktemp -d)
  GOTMPDIR=$go_scratch GOFLAGS=-mod=readonly GOWORK=off CGO_ENABLED=0 GOGC=400 GOMEMLIMIT=1GiB \
    setsid go -C tools/etcd-3.7 build -trimpath tool >/dev/null 2>&1 9>&- &
  go_group=$!
  trap '{ kill -- "-$go_group" && wait "$go_group" || true; rm -rf "$go_scratch" || true; } 2>/dev/null' EXIT
}

# Installs what is missing under a lock, because concurrent runs would write to the same folders.
# The second run waits and finds nothing left to do. The lock is released when this process exits.
set_up() {
  exec 9>>"$cache/.setup.lock"
  if ! flock --nonblock 9; then
    # The lock's holder writes its pid a moment after it takes the lock.
    for _ in {1..20}; do
      [ ! -s "$cache/.setup.lock" ] || break
      sleep 0.1
    done
    printf '== waits for process %s, which is setting this host up\n' "$(tail -n 1 "$cache/.setup.lock")"
    flock 9
  fi
  printf '%s\n' "$$" >"$cache/.setup.lock"
  compgen -G "$cache/etcd-*" >/dev/null || ! have go || precompile_etcd
  local packages
  packages=$(missing_packages)
  if [ -n "$packages" ]; then
    # shellcheck disable=SC2086 # a list of names, split on purpose
    install_packages $packages
    check_tools
    check_host
    give_up_on_problems
  fi
  if [ "$mode" != --debian ] && ! npm_is_current; then
    printf '== npm ci\n'
    npm ci --no-audit --no-fund --loglevel=error 9>&-
    touch node_modules/.package-lock.json
  fi
}

main
