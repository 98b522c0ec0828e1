#!/bin/bash
# Supervises one machine: mounts its root in a private mount namespace, starts the container,
# restarts it on reboot, and records how it exited. Machines survive the daemon's death, and the
# next daemon reads what this script wrote.
#
# Environment: FOLDER (the machine's), LOWER (overlay layers), ROOT_MIB (free space on a new root
# disk), NAMESPACE, LINKS (network interfaces), NAME, INSTANCE_ID, HOST, GUARD_GROUPS and
# MACHINE_GROUPS (cgroups)
set -u

join() {
  local group
  for group in $1; do
    echo "$2" >"$group/cgroup.procs" || exit 1
  done
}

# cgroup v2 admits no process to a cgroup that passes controllers on to its children, which is how
# systemd-nspawn leaves the machine's. The limits of that cgroup itself stay.
reset_cgroups() {
  local group controller
  for group in $MACHINE_GROUPS; do
    [ -e "$group/cgroup.subtree_control" ] || continue
    find "$group" -mindepth 1 -type d -delete
    for controller in $(<"$group/cgroup.subtree_control"); do
      echo "-$controller" >"$group/cgroup.subtree_control"
    done
  done
}

finish() {
  # A dead machine must be silent, but its network namespace would answer with TCP resets.
  local link
  for link in $LINKS; do ip -n "$NAMESPACE" link set "$link" down; done
  printf '{"code":%d,"at":"%s"}\n' "$1" "$(date -u +%Y-%m-%dT%H:%M:%S.%3NZ)" >"$FOLDER/exit.new"
  mv "$FOLDER/exit.new" "$FOLDER/exit"
  exit 0
}

join "$GUARD_GROUPS" $$
echo $$ >"$FOLDER/guard.new" && mv "$FOLDER/guard.new" "$FOLDER/guard"

# A killed nspawn leaves locks and folders here; a private file system discards them.
mkdir -p /run/systemd/nspawn
mount -t tmpfs -o mode=0755 tmpfs /run/systemd/nspawn || finish 1

# A file system in a sparse file enforces the root disk's size, for 60 ms and 4 MiB of host disk.
disk=$FOLDER/$NAME-root.img
if [ ! -e "$disk" ]; then
  truncate --size="${ROOT_MIB}M" "$disk.new" || finish 1
  mkfs.ext4 -q -F -m 0 -O ^has_journal -E lazy_itable_init=1,nodiscard "$disk.new" || finish 1
  mv "$disk.new" "$disk"
fi
# The previous boot's mounts vanish with its last process, which may take a moment.
while [ -n "$(losetup --associated "$disk")" ]; do sleep 0.05; done
mount -o loop,noinit_itable,noatime "$disk" "$FOLDER/disk" || finish 1
mkdir -p "$FOLDER/disk/upper" "$FOLDER/disk/work"
mount -t overlay overlay -o "lowerdir=$LOWER,upperdir=$FOLDER/disk/upper,workdir=$FOLDER/disk/work" "$FOLDER/root" || finish 1

while :; do
  reset_cgroups
  (
    join "$MACHINE_GROUPS" "$BASHPID"
    # A machine sets its own network parameters and routing rules, as root does on EC2.
    export SYSTEMD_NSPAWN_API_VFS_WRITABLE=network
    exec systemd-nspawn --quiet --directory="$FOLDER/root" --boot --register=no --keep-unit \
      --network-namespace-path="/run/netns/$NAMESPACE" --machine="$NAME" --hostname="$HOST" \
      --setenv="INSTANCE_ID=$INSTANCE_ID" \
      --capability=CAP_NET_ADMIN --resolv-conf=off --timezone=off --link-journal=no --console=pipe
  )
  code=$?
  # systemd-nspawn exits with 133 when the container requests a reboot.
  [ "$code" -eq 133 ] || finish "$code"
done
