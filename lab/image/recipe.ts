/**
 * The contents of the machine image: Debian 13 as in Debian's EC2 images, plus what a container
 * needs to boot like an instance. The hash of this data is the image's cache key.
 */
import { createHash } from "node:crypto";

export const debianSuite = "trixie";

export const debianArchitecture = "amd64";

/**
 * Packages installed on top of Debian's essential ones. Debian's EC2 image has all of them too, so
 * a script that works in the lab cannot depend on something that a real machine lacks.
 */
export const imagePackages: readonly string[] = [
  "ca-certificates",
  "cloud-guest-utils",
  "cloud-init",
  "curl",
  "dbus",
  "e2fsprogs",
  "iproute2",
  "iputils-ping",
  "kmod",
  "less",
  "libnss-myhostname",
  "libpam-systemd",
  "nano",
  "netbase",
  "openssh-server",
  "procps",
  "python3",
  // python3-cryptography needs this through a virtual package, which debootstrap does not resolve.
  "python3-cffi-backend",
  "sudo",
  "systemd",
  "systemd-sysv",
  "tzdata",
  "udev",
  "unattended-upgrades",
  "xz-utils",
];

/** Units for hardware, consoles and housekeeping, which in a container only cost boot time. */
const maskedSystemdUnits: readonly string[] = [
  "console-getty.service",
  "dev-hugepages.mount",
  "dpkg-db-backup.timer",
  "e2scrub_all.timer",
  "e2scrub_reap.service",
  "fstrim.timer",
  "getty-static.service",
  "getty.target",
  "kmod-static-nodes.service",
  "ldconfig.service",
  "proc-sys-fs-binfmt_misc.automount",
  "sys-fs-fuse-connections.mount",
  "sys-kernel-config.mount",
  "sys-kernel-debug.mount",
  "sys-kernel-tracing.mount",
  "systemd-binfmt.service",
  "systemd-firstboot.service",
  "systemd-hwdb-update.service",
  "systemd-journal-catalog-update.service",
  "systemd-modules-load.service",
  "systemd-pstore.service",
  "systemd-remount-fs.service",
  "systemd-timesyncd.service",
  "systemd-udev-trigger.service",
  "systemd-udevd.service",
  "systemd-update-done.service",
];

/** Renders an apt source in deb822 format. */
function renderAptSource(archive: string, suites: readonly string[]): string[] {
  return [
    "Types: deb",
    `URIs: mirror+file:///etc/apt/mirrors/${archive}.list`,
    `Suites: ${suites.join(" ")}`,
    "Components: main",
    "Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg",
  ];
}

export const imageFilesByPath: Readonly<Record<string, string>> = {
  "etc/hosts": "127.0.0.1 localhost\n",
  "etc/fstab": "# The root file system is the container's.\n",
  // Cap the journal's size: by default journald takes a tenth of the host's disk.
  "etc/systemd/journald.conf.d/lab.conf":
    "[Journal]\nStorage=persistent\nSystemMaxUse=32M\nRuntimeMaxUse=8M\n",
  // Like Debian's EC2 images, use cdn-aws.deb.debian.org over HTTPS, through a mirror list.
  "etc/apt/sources.list.d/debian.sources": [
    ...renderAptSource("debian", [
      debianSuite,
      `${debianSuite}-updates`,
      `${debianSuite}-backports`,
    ]),
    "",
    ...renderAptSource("debian-security", [`${debianSuite}-security`]),
    "",
  ].join("\n"),
  "etc/apt/mirrors/debian.list": "https://cdn-aws.deb.debian.org/debian\n",
  "etc/apt/mirrors/debian-security.list": "https://cdn-aws.deb.debian.org/debian-security\n",
  "etc/cloud/ds-identify.cfg": "policy: enabled\ndatasource: Ec2\n",
  "etc/cloud/cloud.cfg.d/10_ec2.cfg": [
    "# The user name of Debian's EC2 images.",
    "system_info:",
    "  default_user:",
    "    name: admin",
    "",
  ].join("\n"),
  "etc/cloud/cloud.cfg.d/90_lab.cfg": [
    "# Addresses are assigned from outside, before the machine boots.",
    "network: {config: disabled}",
    "# New interfaces appear with their addresses; there is no udev to tell of them.",
    "updates: {network: {when: [boot-new-instance]}}",
    "datasource_list: [Ec2]",
    "datasource:",
    "  Ec2:",
    "    strict_id: false",
    '    metadata_urls: ["http://169.254.169.254"]',
    "",
  ].join("\n"),
};

/**
 * Runs in the image's chroot as the last build step. A container has no DMI data, so cloud-init
 * does not detect EC2 and would use IMDSv1, which the lab rejects; the patch enables IMDSv2 for an
 * unknown cloud. The rest removes the machine id, host keys and caches.
 */
export const finalizeImageScript = `set -eu
source=/usr/lib/python3/dist-packages/cloudinit/sources/DataSourceEc2.py
sed -i 's/_SUPPORTED_CLOUD_PLATFORMS = \\[CloudNames.AWS\\]/_SUPPORTED_CLOUD_PLATFORMS = [CloudNames.AWS, CloudNames.UNKNOWN]/' "$source"
grep -q 'CloudNames.AWS, CloudNames.UNKNOWN' "$source"
python3 -m py_compile "$source"
systemctl mask --quiet ${maskedSystemdUnits.join(" ")}
systemctl disable --quiet systemd-networkd.service 2>/dev/null || true
passwd --quiet --lock root
rm -f /etc/apt/sources.list
rm -f /etc/ssh/ssh_host_*_key /etc/ssh/ssh_host_*_key.pub /etc/hostname /etc/resolv.conf
: > /etc/machine-id
rm -f /var/lib/dbus/machine-id
rm -rf /var/cache/apt/archives /var/lib/apt/lists /var/log/*.log /var/log/apt /var/log/journal /var/cache/debconf/*-old
mkdir -p /var/log/journal /var/lib/apt/lists/partial /var/cache/apt/archives/partial
`;

/** Hashes the recipe. Nothing else affects the image's cache key. */
export function computeImageCacheKey(): string {
  const everything = JSON.stringify({
    suite: debianSuite,
    architecture: debianArchitecture,
    packages: imagePackages,
    files: imageFilesByPath,
    sealScript: finalizeImageScript,
  });
  return createHash("sha256").update(everything).digest("hex").slice(0, 16);
}
