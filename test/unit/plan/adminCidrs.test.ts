/** Tests the warning about `adminCidrs` from which no one can reach the bastion. */

import {
  resolveClusterOptions,
  type ClusterOptions,
} from "../../../components/plan/settings/options.ts";
import { listAdminCidrWarnings } from "../../../components/plan/settings/validateAccess.ts";

const warn = (adminCidrs: string[], more: Partial<ClusterOptions> = {}, isRealAws = true) =>
  listAdminCidrWarnings(
    resolveClusterOptions("etcd", { region: "eu-central-1", adminCidrs, ...more }),
    isRealAws,
  );

test.each([
  [["203.0.113.7/32"], "203.0.113.7/32 is a placeholder"],
  [["192.168.1.23/32"], "192.168.1.23/32 is private"],
  [["172.31.0.0/16"], "172.31.0.0/16 is private"],
  [["100.101.2.3/32"], "100.101.2.3/32 is private"],
  [["127.0.0.1/32", "10.0.0.0/8"], "127.0.0.1/32 is loopback, 10.0.0.0/8 is private"],
  [["198.18.0.0/15"], "198.18.0.0/15 is only for the lab"],
  [
    ["198.18.0.0/15", "203.0.113.7/32"],
    "198.18.0.0/15 is only for the lab, 203.0.113.7/32 is a placeholder",
  ],
])("%j gets a warning", (adminCidrs, reasons) => {
  expect(warn(adminCidrs)).toEqual([
    `adminCidrs admits no one to the bastion's public address (${reasons}), so \`pulumi up\` cannot reach the members. Add this machine's public address, which \`curl https://checkip.amazonaws.com\` shows.`,
  ]);
});

test.each([
  ["a public block beside the lab's", ["198.18.0.0/15", "172.32.0.1/32"]],
  ["a public block beside a private one", ["192.168.1.23/32", "172.32.0.1/32"]],
  ["a block that is only partly private", ["192.168.0.0/15"]],
  ["the whole internet", ["0.0.0.0/0"]],
])("%s gets none", (_, adminCidrs) => {
  expect(warn(adminCidrs)).toEqual([]);
});

test("in the lab, the lab's block reaches the bastion, and a placeholder does not", () => {
  expect(warn(["198.18.0.0/15"], {}, false)).toEqual([]);
  expect(warn(["198.18.0.0/15", "203.0.113.7/32"], {}, false)).toEqual([]);
  expect(warn(["203.0.113.7/32"], {}, false)).toHaveLength(1);
});

test.each([{ create: false }, { host: "bastion.corp.example" }])(
  "a private block suits the bastion %j",
  (bastion) => {
    expect(warn(["10.1.0.0/16"], { bastion })).toEqual([]);
  },
);
