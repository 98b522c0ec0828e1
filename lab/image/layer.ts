/** Builds the lab's overlay layer on top of the machine image. */

import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { execa } from "execa";
import { getEc2InternalDomain } from "../network/resolver.ts";
import { labServiceAddresses } from "../paths.ts";

export interface OverlayLayerOptions {
  /** Root folder of the machine image. */
  image: string;
  /** The folder that holds all overlay layers. */
  folder: string;
  region: string;
  /** The lab's CA certificate, in PEM. */
  certificate: string;
}

/**
 * Shows the instance id where Nitro's firmware does. sysfs takes no new files, so /sys/class is
 * covered by a folder with the two classes that a machine uses. That also hides the host's own tag.
 */
const assetTagUnit = `[Unit]
DefaultDependencies=no
Before=sysinit.target

[Service]
Type=oneshot
RemainAfterExit=yes
PassEnvironment=INSTANCE_ID
ExecStart=sh -ec 'mkdir -p /run/class/dmi/id; cd /run/class; printenv INSTANCE_ID > dmi/id/board_asset_tag; for each in block net; do mkdir $$each; mount --bind /sys/class/$$each $$each; done; mount --rbind . /sys/class'
`;

/**
 * Builds a read-only overlay layer with this lab's CA certificate and resolv.conf. The layer's
 * folder is named by its content's hash, because a layer must not change while machines use it.
 */
export async function ensureOverlayLayer(options: OverlayLayerOptions): Promise<string> {
  const { image, certificate, region } = options;
  const bundle = readFileSync(join(image, "etc/ssl/certs/ca-certificates.crt"), "utf8");
  const { stdout: hash } = await execa("openssl", ["x509", "-noout", "-subject_hash"], {
    input: certificate,
  });
  const files: Record<string, string> = {
    "usr/local/share/ca-certificates/etcd-cluster-lab.crt": certificate,
    "etc/ssl/certs/etcd-cluster-lab.pem": certificate,
    "etc/ssl/certs/ca-certificates.crt": bundle + certificate,
    "etc/systemd/system/lab-asset-tag.service": assetTagUnit,
    "etc/systemd/system/sysinit.target.d/lab.conf": "[Unit]\nWants=lab-asset-tag.service\n",
    "etc/resolv.conf": `search ${getEc2InternalDomain(region)}\nnameserver ${labServiceAddresses.resolver}\noptions timeout:1 attempts:5\n`,
  };
  const key = createHash("sha256").update(JSON.stringify(files)).digest("hex").slice(0, 16);
  const layer = join(options.folder, key);
  if (existsSync(layer)) return layer;
  const building = `${layer}.new`;
  rmSync(building, { recursive: true, force: true });
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(building, path)), { recursive: true, mode: 0o755 });
    writeFileSync(join(building, path), text, { mode: 0o644 });
  }
  symlinkSync("etcd-cluster-lab.pem", join(building, "etc/ssl/certs", `${hash.trim()}.0`));
  renameSync(building, layer);
  return layer;
}
