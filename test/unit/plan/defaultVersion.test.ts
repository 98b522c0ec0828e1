/** Tests which etcd a new cluster gets when its program names no version. */

import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import type { ArtifactSource } from "../../../components/plan/machine/artifacts.ts";
import { selectDefaultEtcdVersion } from "../../../components/plan/machine/defaultVersion.ts";
import { publishedArchiveHashes } from "../../../components/plan/machine/releases.ts";

const mirror = "https://mirror.example";
const sha256 = "0".repeat(64);

test.each<[string, ArtifactSource | undefined, string, string]>([
  ["no archive", undefined, "", defaultEtcdVersion],
  ["an empty source", { url: undefined }, "", defaultEtcdVersion],
  [
    "a published hash, whatever the name",
    {
      url: `${mirror}/etcd-v3.7.3.tgz`,
      sha256: publishedArchiveHashes["etcd-v3.6.15-linux-arm64.tar.gz"],
    },
    "",
    "3.6.15",
  ],
  [
    "a download's name, not its query",
    { url: `${mirror}/etcd-v3.7.9-linux-amd64.tar.gz?was=etcd-v3.6.17`, sha256 },
    "",
    "3.7.9",
  ],
  ["a file's top folder, before its name", { path: "/etcd-v3.7.3.tgz" }, "etcd-v3.6.18/", "3.6.18"],
  ["a file's name, not its place", { path: "/etcd-v3.6.14/etcd-v3.7.3.tgz" }, "bin/", "3.7.3"],
  ["a file that names none", { path: "/etcd.tgz" }, "etcd/", "3.6.17"],
  ["an unknown hash alone", { sha256 }, "", "3.6.17"],
  ["a build that names an unsupported version", { path: "/etcd.tgz" }, "etcd-v3.6.0/", "3.6.17"],
])("%s", (_what, source, archiveStart, version) => {
  expect(selectDefaultEtcdVersion(source, archiveStart)).toBe(version);
});
