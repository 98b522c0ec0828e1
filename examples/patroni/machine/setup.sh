#!/bin/bash
# Makes a PostgreSQL machine out of a stock Debian 13, at its first boot and at every later one. Each step may be repeated, and does
# nothing where it has been done. Run by patroni-machine.service, which repeats it until it succeeds. VOLUME_ID is in its environment.
set -o errexit -o nounset -o pipefail

readonly packages=(patroni postgresql-17 python3-etcd python3-boto3)
readonly device="/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${VOLUME_ID/-/}"
readonly place=/var/lib/postgresql
readonly policy=/usr/sbin/policy-rc.d

say() { printf '== %s\n' "$*"; }

installed() {
  local package
  for package in "${packages[@]}"; do
    [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || return 1
  done
}

install_packages() {
  if ! installed; then
    say "installs ${packages[*]}"
    export DEBIAN_FRONTEND=noninteractive
    # Nothing starts by itself: there is neither the data disk nor a configuration yet. Patroni makes the database, not Debian's scripts.
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod 0755 "$policy"
    mkdir -p /etc/postgresql-common
    echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf
    dpkg --configure -a
    apt-get -q -o DPkg::Lock::Timeout=300 -o Acquire::Languages=none update
    apt-get -q -y -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold install --no-install-recommends "${packages[@]}"
  fi
  rm -f "$policy"
}

# Whether the volume has never had a file system. A new encrypted volume may read as random bytes, which now and then match a signature
# of two or three bytes; those do not count. A file system whose first superblock is damaged still has its copy.
is_blank() {
  local found status=0
  found=$(blkid --probe --match-types nohfsplus,jbd,jmicron_raid_member,ext4dev --output value -s TYPE -s PTTYPE "$device") || status=$?
  [[ $status == [02] && ${found:-PMBR} == PMBR ]] || return 1
  # Neither program tells a disk that cannot be read from an empty one.
  head --bytes=129M "$device" >/dev/null || return 1
  [[ $(dumpe2fs -h -o superblock=32768 -o blocksize=4096 "$device" 2>/dev/null) != *0xEF53* ]]
}

mount_data() {
  local waited
  for ((waited = 0; waited < 600; waited++)); do
    [ ! -b "$device" ] || break
    sleep 1
  done
  [ -b "$device" ] || { say "$VOLUME_ID is not attached to this machine"; exit 1; }
  if ! mountpoint --quiet "$place"; then
    if is_blank; then
      say "formats $VOLUME_ID, which has never had a file system"
      mkfs.ext4 -q -m 1 "$device"
    fi
    mount -o noatime "$device" "$place"
  fi
  # On another machine the same user may have had a different uid.
  chown --recursive postgres:postgres "$place"
}

install_packages
mount_data
/usr/local/lib/patroni/secrets.py
# A unit that requires this service waits until it is done; this command must not.
systemctl start --no-block patroni.service
say 'Patroni takes over'
