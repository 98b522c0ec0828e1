/** Security controls for the network. */

import {
  withInput,
  getAtPath,
  checkEachResource,
  withResource,
  filterByType,
  type Control,
} from "./control.ts";
import { resourceTypes, type DeclaredResources } from "./declared.ts";

/** Any CIDR block with the prefix length 0 matches all addresses, not only 0.0.0.0/0. */
const matchesAllAddresses = (cidr: unknown): boolean => /\/0$/.test(String(cidr));

export const networkControls: readonly Control<DeclaredResources>[] = [
  {
    id: "no-ingress-from-everywhere",
    what: "no ingress rule allows all addresses, and no security group has inline rules",
    sources: ["CT.EC2.PR.3", "CT.EC2.PR.4", "EC2.18", "EC2.19", "this project"],
    check: (resources) => [
      ...checkEachResource(resources, [resourceTypes.ingress], {
        "from somewhere": (one) =>
          !matchesAllAddresses(one.inputs["cidrIpv4"]) && one.inputs["cidrIpv6"] === undefined,
      }),
      ...filterByType(resources, resourceTypes.group)
        .filter(({ inputs }) => inputs["ingress"] !== undefined || inputs["egress"] !== undefined)
        .map(({ name }) => `group ${name} has rules inside`),
    ],
    mutants: {
      "from everywhere": withInput(resourceTypes.ingress, "cidrIpv4", "0.0.0.0/0"),
      "from everywhere, written with another address": withInput(
        resourceTypes.ingress,
        "cidrIpv4",
        "128.0.0.0/0",
      ),
      "from everywhere, in IPv6": withInput(resourceTypes.ingress, "cidrIpv6", "::/0"),
      "an inline rule": withInput(resourceTypes.group, "ingress", [{ fromPort: 22 }]),
    },
  },
  {
    id: "one-port-a-rule",
    what: "in the cluster's own VPC every rule allows one TCP port, from one source or to one destination: 2379 (clients), 2380 (peers), 2381 (health checks), 2382 (heartbeats), 22 (SSH) or 443 (AWS)",
    sources: ["this project"],
    check: (resources) =>
      checkEachResource(resources, [resourceTypes.ingress, resourceTypes.egress], {
        TCP: (one) => one.inputs["ipProtocol"] === "tcp",
        "one port": (one) => one.inputs["fromPort"] === one.inputs["toPort"],
        "one of ours": (one) =>
          [22, 443, 2379, 2380, 2381, 2382].includes(Number(one.inputs["fromPort"])),
        "one peer": (one) =>
          ["cidrIpv4", "referencedSecurityGroupId", "prefixListId"].filter(
            (peer) => one.inputs[peer] !== undefined,
          ).length === 1,
      }),
    mutants: {
      "all protocols": withInput(resourceTypes.ingress, "ipProtocol", "-1"),
      "a range": withInput(resourceTypes.ingress, "toPort", 65_535),
      "another port": (resources) =>
        withInput(
          resourceTypes.egress,
          "toPort",
          80,
        )(withInput(resourceTypes.egress, "fromPort", 80)(resources)),
    },
  },
  {
    id: "ssh-from-the-bastion",
    what: "a member's SSH port is open only to the bastion, and its peer and heartbeat ports only to members",
    sources: ["this project"],
    check: (resources) => {
      const ingressRules = filterByType(resources, resourceTypes.ingress);
      const group = (part: string): string =>
        String(
          ingressRules.find(({ name }) => name.includes(`-${part}-from-`))?.inputs[
            "securityGroupId"
          ],
        );
      const from = (port: number): (readonly [string, string])[] =>
        ingressRules
          .filter(({ inputs }) => inputs["securityGroupId"] === group("members"))
          .filter(({ inputs }) => inputs["fromPort"] === port)
          .map(({ name, inputs }) => [name, String(inputs["referencedSecurityGroupId"])] as const);
      const wrong = (port: number, part: string): string[] => {
        const rules = from(port);
        if (rules.length !== 1) return [`${rules.length} rules for ${port}`];
        return rules
          .filter(([, peer]) => peer !== group(part))
          .map(([name]) => `${name} is not from ${part}`);
      };
      return [...wrong(22, "bastion"), ...wrong(2380, "members"), ...wrong(2382, "members")];
    },
    mutants: {
      "SSH from clients": (resources) =>
        withInput(
          resourceTypes.ingress,
          "referencedSecurityGroupId",
          "sg-clients",
          /members-from-bastion-ssh/,
        )(resources),
      "peers from the balancer": withInput(
        resourceTypes.ingress,
        "referencedSecurityGroupId",
        "sg-balancer",
        /members-from-members-peer/,
      ),
      "heartbeats for the balancer": withInput(
        resourceTypes.ingress,
        "referencedSecurityGroupId",
        "sg-balancer",
        /members-from-members-heartbeat/,
      ),
      "SSH from an address as well": (resources) => {
        const { inputs } =
          resources.find(({ name }) => name.includes("members-from-bastion-ssh")) ?? {};
        return withResource({
          type: resourceTypes.ingress,
          name: "another-rule",
          inputs: { ...inputs, referencedSecurityGroupId: undefined, cidrIpv4: "198.51.100.0/24" },
        })(resources);
      },
    },
  },
  {
    id: "balancer-inside",
    what: "the load balancer is internal, and has a security group",
    sources: ["this project"],
    check: (resources) =>
      checkEachResource(resources, [resourceTypes.balancer], {
        internal: (one) => one.inputs["internal"] === true,
        "in a group": (one) => getAtPath(one.inputs, "securityGroups.0") !== undefined,
      }),
    mutants: {
      "open to the internet": withInput(resourceTypes.balancer, "internal", false),
      "without a group": withInput(resourceTypes.balancer, "securityGroups", []),
    },
  },
];
