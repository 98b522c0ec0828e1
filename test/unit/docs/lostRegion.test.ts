/** Tests that a new cluster accepts an old one's settings, if the runbook is followed. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { EtcdClusterArgs } from "../../../components/index.ts";
import { recordCluster } from "../../support/cluster.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const sshPublicKey =
  "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBtdLa+dz+FsQW65QjnEWmdKIVsdDPhl+HnUyoYTNCip";

test("the settings of a cluster with revocations and rotations build a new one", async () => {
  const page = readFileSync(join(import.meta.dirname, "../../../docs/runbooks/restore.md"), "utf8");
  const leftOut = /Leave out .*/.exec(page)?.[0] ?? "";
  const old: Partial<EtcdClusterArgs> = {
    size: 1,
    clientCertificates: { shop: {} },
    revokedClientKeys: { shop: 1 },
    certificateAuthorities: "3",
    rootAuthorities: "2",
    sshKeyGeneration: 2,
    operators: { ada: { sshPublicKey, role: "admin", generation: 2 } },
  };
  const copied = Object.entries(old).filter(([name]) => !leftOut.includes(`\`${name}\``));
  const cluster = await recordCluster(Object.fromEntries(copied));
  expect(cluster.all("aws:autoscaling/group:Group")).toHaveLength(1);
});
