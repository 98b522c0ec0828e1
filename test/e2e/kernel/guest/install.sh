#!/bin/bash
# Gives the lab's image what Debian's EC2 image has beyond it: a kernel, GRUB, udev and the network.
set -o errexit -o nounset -o pipefail
[ "$0" = /build/install.sh ] || { echo "Only build-disk.sh runs this, in a chroot." >&2; exit 1; }
export DEBIAN_FRONTEND=noninteractive

# Undo what the lab changes for containers, so that cloud-init finds EC2 by the firmware.
find /etc/systemd/system -maxdepth 1 -lname /dev/null -delete
rm /etc/systemd/journald.conf.d/lab.conf /etc/cloud/ds-identify.cfg /etc/apt/sources.list.d/*
echo 'datasource: {Ec2: {metadata_urls: ["http://169.254.169.254"]}}' >/etc/cloud/cloud.cfg.d/90_lab.cfg
echo 'PARTUUID=0000ec20-01 / ext4 rw,discard,errors=remount-ro,x-systemd.growfs 0 1' >/etc/fstab

printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d
mkdir -p /etc/initramfs-tools/conf.d /srv/updates /boot/grub /etc/systemd/system.conf.d
printf 'MODULES=list\nCOMPRESSLEVEL=1\nFSTYPE=ext4\nRESUME=none\n' >/etc/initramfs-tools/conf.d/test
cp /build/sources.list /etc/apt/sources.list
apt=(apt-get -qy --no-install-recommends -o Acquire::Languages=none -o Dpkg::Options::=--force-unsafe-io)
"${apt[@]}" update --error-on=any

# The archive's oldest kernel is installed, and its newest one waits in a repository on the disk.
kernel=linux-image-cloud-amd64
oldest=$(apt-cache madison $kernel | awk '{print $3}' | sort -V | sed -n 1p)
mapfile -t newest < <(apt-cache depends $kernel | awk '/Depends: linux-/ {print $2}')
cd /srv/updates
"${apt[@]}" download $kernel "${newest[@]}"
# Only the test of the lab's own machines needs systemd-container.
INITRD=No "${apt[@]}" install "$kernel=$oldest" grub-pc-bin grub2-common netplan.io systemd-resolved \
  iptables linux-sysctl-defaults zstd apt-utils systemd-container
apt-ftparchive packages . >Packages
{ printf 'Origin: Debian\nLabel: Debian-Security\nCodename: %s-security\n' "$1"; apt-ftparchive release .; } >/build/Release
mv /build/Release .
echo 'deb [trusted=yes] copy:/srv/updates ./' >/etc/apt/sources.list

release=$(ls /usr/lib/modules)
# The initramfs loads the network driver, or cloud-init may start before there is an interface.
printf '%s\n' virtio_pci virtio_net >>/etc/initramfs-tools/modules
update-initramfs -c -k "$release"
# All options but the first only save time under emulation. lpj shortens the kernel's busy waits:
# the five seconds between a panic and its reboot would take many minutes.
options='console=ttyS0,115200 mitigations=off no_timer_check tsc=reliable norandmaps init_on_alloc=0 cryptomgr.notests lpj=20000'
printf 'GRUB_TIMEOUT=0\nGRUB_TERMINAL=console\nGRUB_CMDLINE_LINUX="%s"\n' "$options" >/etc/default/grub
cp -r /usr/lib/grub/i386-pc /boot/grub/
printf 'linux /boot/vmlinuz-%s root=PARTUUID=0000ec20-01 ro %s\ninitrd /boot/initrd.img-%s\nboot\n' \
  "$release" "$options" "$release" >/boot/grub/grub.cfg
grub-mkimage -O i386-pc -p '(,msdos1)/boot/grub' -o /build/core.img biosdisk part_msdos ext2 normal linux

# QEMU's NVMe disks cannot have EBS's model name, from which udev derives this link.
echo 'KERNEL=="nvme?n1", ATTRS{serial}=="vol*", SYMLINK+="disk/by-id/nvme-Amazon_Elastic_Block_Store_%s{serial}"' \
  >/etc/udev/rules.d/71-test.rules

# QEMU limits the disks by the host's clock, which runs ahead of an emulated guest's.
printf '[Slice]\nIOReadIOPSMax=%s 3000\nIOReadBandwidthMax=%s 131M\n' /dev/nvme{0,0,1,1}n1 |
  install -D -m 644 /dev/stdin /etc/systemd/system/system.slice.d/gp3.conf

# The stand-in for AWS listens at the guest's gateway.
printf '%s\n' AWS_ENDPOINT_URL=http://10.9.0.2 ETCD_BOOT_STORAGE=http://10.9.0.2/test-bucket >/etc/environment
printf '[Manager]\nDefaultEnvironment=%s\n' "$(xargs </etc/environment)" >/etc/systemd/system.conf.d/test.conf
printf '127.0.0.1 localhost\n10.9.0.2 ssm.eu-central-1.amazonaws.com\n' >/etc/hosts
sed -i 's/^hosts:.*/hosts: files myhostname/' /etc/nsswitch.conf
rm /etc/ssl/certs/*
install -m 644 /build/ssm.crt /etc/ssl/certs/ca-certificates.crt

systemctl enable systemd-networkd systemd-resolved
# apt runs only when a test starts it. The other units only cost time.
systemctl mask apt-daily.timer apt-daily-upgrade.timer user@1000.service ldconfig e2scrub_reap \
  systemd-journal-catalog-update systemd-hwdb-update systemd-firstboot getty.target
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
: >/etc/machine-id
rm -f /usr/sbin/policy-rc.d /var/cache/apt/archives/*.deb /var/cache/apt/*.bin /var/lib/apt/lists/*_*
