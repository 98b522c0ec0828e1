/** Tests the table of releases, and which archives are chosen. */

import {
  defaultEtcdVersion,
  checkEtcdVersionSupported,
} from "../../../components/contract/limits/etcdVersions.ts";
import {
  agentNodeVersion,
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

function getHash(archive: string) {
  expect(Object.keys(publishedArchiveHashes)).toContain(`${archive}.tar.gz`);
  return publishedArchiveHashes[`${archive}.tar.gz`];
}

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
      url: `https://nodejs.org/dist/v${agentNodeVersion}/node-v${agentNodeVersion}-linux-x64.tar.gz`,
      sha256: getHash(`node-v${agentNodeVersion}-linux-x64`),
    },
    etcd: {
      url: `https://github.com/etcd-io/etcd/releases/download/v${defaultEtcdVersion}/etcd-v${defaultEtcdVersion}-linux-amd64.tar.gz`,
      sha256: getHash(`etcd-v${defaultEtcdVersion}-linux-amd64`),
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
    `https://nodejs.org/dist/v${agentNodeVersion}/node-v${agentNodeVersion}-linux-arm64.tar.gz`,
    `https://github.com/etcd-io/etcd/releases/download/v${defaultEtcdVersion}/etcd-v${defaultEtcdVersion}-linux-arm64.tar.gz`,
  ]);
  expect([node.sha256, etcd.sha256]).toEqual([
    getHash(`node-v${agentNodeVersion}-linux-arm64`),
    getHash(`etcd-v${defaultEtcdVersion}-linux-arm64`),
  ]);
});

test("given artifacts take precedence: a hash, a local file, and a mirror's file by its name", () => {
  const other = "0".repeat(64);
  expect(sourcesOf({ etcd: { sha256: other } }).etcd.sha256).toBe(other);
  expect(sourcesOf({ etcd: { path: "/etcd.tar.gz" } }).etcd).toEqual({ path: "/etcd.tar.gz" });
  const hashOf = (url: string) => sourcesOf({ etcd: { url } }).etcd.sha256;
  const file = `etcd-v${defaultEtcdVersion}-linux-amd64.tar.gz`;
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
