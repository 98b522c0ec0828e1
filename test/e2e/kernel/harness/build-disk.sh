#!/bin/bash
# Turns a copy of the lab's image into a bootable disk, OUT/root.img.
# Usage, in a mount namespace of its own: build-disk.sh LAB_IMAGE OUT MIRROR SECURITY_MIRROR SUITE
set -o errexit -o nounset -o pipefail

readonly out=$2 root=$2/tree disk=$2/root.img
cp -a "$1" "$root"
mkdir "$root/build"
cp "$(dirname "$0")/../guest/install.sh" "$root/build/"
printf 'deb %s %s main\n' "$3" "$5" "$4" "$5-security" >"$root/build/sources.list"
cp --remove-destination /etc/hosts /etc/resolv.conf "$root/etc/"
# The bastion's boot script takes no other endpoint than this one.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 \
  -subj /CN=ssm.eu-central-1.amazonaws.com -keyout "$out/ssm.key" -out "$out/ssm.crt"
cp "$out/ssm.crt" "$root/build/"

mount -t proc proc "$root/proc"
chroot "$root" env -i PATH=/usr/sbin:/usr/bin http_proxy="${http_proxy:-}" bash /build/install.sh "$5"
umount "$root/proc"

truncate --size=4G "$disk"
printf 'label-id: 0xec20\nstart=2048, bootable\n' | sfdisk --quiet "$disk"
mkfs.ext4 -q -F -E offset=1048576,nodiscard,lazy_itable_init=0 -d "$root" "$disk" 4095M
dd if="$root/usr/lib/grub/i386-pc/boot.img" of="$disk" bs=440 count=1 conv=notrunc
dd if="$root/build/core.img" of="$disk" bs=512 seek=1 conv=notrunc
rm -rf --one-file-system "$root"
