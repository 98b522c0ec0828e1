/** Tests the table of releases, and which archives are chosen. */

import {
  defaultEtcdVersion,
  checkEtcdVersionSupported,
} from "../../../components/contract/limits/etcdVersions.ts";
import {
  resolveArtifactSources as allSources,
  type CpuArchitecture,
} from "../../../components/plan/machine/artifacts.ts";
import type { ClusterOptions } from "../../../components/plan/settings/options.ts";
import { publishedArchiveHashes } from "../../../components/plan/machine/releases.ts";

const types: Readonly<Record<CpuArchitecture, string>> = { amd64: "m7i.large", arm64: "m7g.large" };

const sourcesOf = (
  artifacts: ClusterOptions["artifacts"] = {},
  architecture: CpuArchitecture = "amd64",
) => allSources({ artifacts, instanceType: types[architecture] }, defaultEtcdVersion);

test("each archive has a hash of its own", () => {
  const sums = Object.values(publishedArchiveHashes);
  expect(sums.filter((sum) => !/^[0-9a-f]{64}$/.test(sum))).toEqual([]);
  expect(new Set(sums).size).toBe(sums.length);
});

test("there is no version of etcd that is refused", () => {
  const versions = Object.keys(publishedArchiveHashes).flatMap(
    (file) => /^etcd-v([\d.]+)-/.exec(file)?.[1],
  );
  expect(versions).toContain(defaultEtcdVersion);
  expect(
    versions.filter(
      (version = "") => version !== "" && checkEtcdVersionSupported(version) !== undefined,
    ),
  ).toEqual([]);
});

test("without artifacts, Node and etcd are the publishers' releases, with their hashes", () => {
  const published = {
    node: {
      url: "https://nodejs.org/dist/v24.22.3/node-v24.22.3-linux-x64.tar.gz",
      sha256: "061ec3e3062115705b56b51fa9cc330ab50d34b6969387d4e4b1a50c6809acc2",
    },
    etcd: {
      url: "https://github.com/etcd-io/etcd/releases/download/v3.7.4/etcd-v3.7.4-linux-amd64.tar.gz",
      sha256: "a0d47d07d081c12611fe69dc81a16ae8dd758401c0fe3a83d508823a1dac558e",
    },
  };
  expect(sourcesOf()).toEqual(published);
  // The same as before for a stack that has them in its config.
  const { node, etcd } = published;
  expect(sourcesOf({ node: { sha256: node.sha256 }, etcd: { sha256: etcd.sha256 } })).toEqual(
    published,
  );
  expect(sourcesOf({ node: { url: undefined, sha256: undefined } })).toEqual(published);
});

test("machines with Graviton get the same releases for arm64", () => {
  const { node, etcd } = sourcesOf({}, "arm64");
  expect([node.url, etcd.url]).toEqual([
    "https://nodejs.org/dist/v24.22.3/node-v24.22.3-linux-arm64.tar.gz",
    "https://github.com/etcd-io/etcd/releases/download/v3.7.4/etcd-v3.7.4-linux-arm64.tar.gz",
  ]);
  expect([node.sha256, etcd.sha256]).toEqual([
    "261af2af250dfd7e9f25cf151d1b2713a0adf8f10a9ad116c4947f68627affe8",
    "3f5d12a3b4119141bd5bc80a0a895100d049d6c85a2c76b1bb767204a899024a",
  ]);
});

test("given artifacts take precedence: a hash, a local file, and a mirror's file by its name", () => {
  const other = "0".repeat(64);
  expect(sourcesOf({ etcd: { sha256: other } }).etcd.sha256).toBe(other);
  expect(sourcesOf({ etcd: { path: "/etcd.tar.gz" } }).etcd).toEqual({ path: "/etcd.tar.gz" });
  const hashOf = (url: string) => sourcesOf({ etcd: { url } }).etcd.sha256;
  const file = "etcd-v3.7.4-linux-amd64.tar.gz";
  expect(hashOf(`https://mirror.example/${file}?token=x`)).toBe(publishedArchiveHashes[file]);
  expect(hashOf(`https://mirror.example/our-${file}`)).toBeUndefined();
  expect(hashOf(`https://mirror.example/?file=/${file}`)).toBeUndefined();
  expect(hashOf("https://mirror.example/etcd-v3.6.14-linux-amd64.tar.gz")).toBeUndefined();
});

test("a mirror may have another version of Node, for the same processor", () => {
  const file = "node-v24.21.0-linux-x64.tar.gz";
  const node = { url: `https://mirror.example/${file}` };
  expect(sourcesOf({ node }).node.sha256).toBe(publishedArchiveHashes[file]);
  expect(sourcesOf({ node }, "arm64").node.sha256).toBeUndefined();
});
