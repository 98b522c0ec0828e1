/** Turns a VPC's security groups and routes into nftables rules. */

import { labServiceAddresses } from "../paths.ts";
import type {
  LabNetworkInterface,
  LabSecurityGroupRule,
  LabSecurityGroup,
  LabVpc,
} from "../world.ts";
import { rangesOverlap } from "./ranges.ts";

/**
 * Renders a VPC's packet filter as one nftables table. All traffic between machines is routed, even
 * within a subnet, so two chains decide everything: `egress` by the sender's security groups and
 * `ingress` by the receiver's. A matching rule returns; the end of a chain drops.
 */
export function renderPacketFilter(vpc: LabVpc): string {
  return [
    // Declare the table before deleting it, so that this one transaction also works on the first
    // run.
    "table inet lab {}",
    "delete table inet lab",
    "table inet lab {",
    ...renderAddressSets(vpc).map(indentLine),
    ...renderNftChain("egress", renderEgressRules(vpc)),
    ...renderNftChain("ingress", renderIngressRules(vpc)),
    ...renderNftChain(
      "guard",
      renderAntiSpoofingRules(vpc),
      "type filter hook prerouting priority -300; policy accept;",
    ),
    ...renderNftChain(
      "forward",
      renderForwardRules(vpc),
      "type filter hook forward priority 0; policy drop;",
    ),
    ...renderNftChain(
      "input",
      renderInputRules(vpc),
      "type filter hook input priority 0; policy drop;",
    ),
    ...renderNftChain(
      "output",
      outputChainRules,
      "type filter hook output priority 0; policy accept;",
    ),
    ...renderNftChain(
      "public",
      renderPublicIpDnatRules(vpc),
      "type nat hook prerouting priority -100; policy accept;",
    ),
    ...renderZonePartitionChains(vpc),
    "}",
    "",
  ].join("\n");
}

/** Returns the name of the router's end of a network interface's veth pair. */
export function getVethName(interfaceId: string): string {
  return `v-${interfaceId.replace(/^eni-/, "").slice(-12)}`;
}

/** The name of the router's interface towards the host. */
export const uplinkInterfaceName = "uplink";

function renderForwardRules(vpc: LabVpc): string[] {
  return [
    "ct state established,related accept",
    "ct state invalid drop",
    // Machines cannot connect out of the lab. Without a VPN, the host reaches only public
    // addresses.
    `oifname "${uplinkInterfaceName}" drop`,
    ...(vpc.vpn === true ? [] : [`iifname "${uplinkInterfaceName}" ct status & dnat != dnat drop`]),
    "jump egress",
    "jump ingress",
    "ip daddr @interfaces accept",
  ];
}

const outputChainRules = [
  // Suppress the router's ICMP errors: on EC2, packets to a missing machine just go unanswered.
  "icmp type { destination-unreachable, time-exceeded, redirect } drop",
  "ct state established,related accept",
  "ip saddr @balancers jump egress",
  "ip saddr @balancers jump ingress",
];

function renderInputRules(vpc: LabVpc): string[] {
  const { metadata, resolver, awsApi, s3, debian } = labServiceAddresses;
  return [
    'iifname "lo" accept',
    // A lost route ends established connections too.
    `ip daddr ${awsApi} ip saddr != @reaches_api drop`,
    `ip daddr ${s3} ip saddr != @reaches_s3 drop`,
    `ip daddr ${debian} ip saddr != @reaches_internet drop`,
    "ct state established,related accept",
    "ct state invalid drop",
    // Security groups do not apply to Amazon's resolver and to the metadata service.
    ...(vpc.ownDns === true ? [`ip daddr ${resolver} jump egress`] : []),
    `ip daddr ${resolver} meta l4proto { tcp, udp } th dport 53 accept`,
    `ip daddr ${metadata} tcp dport 80 accept`,
    "jump egress",
    `ip daddr { ${awsApi}, ${s3} } tcp dport 443 accept`,
    `ip daddr ${debian} tcp dport { 80, 443 } accept`,
    "jump ingress",
    ...(vpc.balancers.length > 0 ? ["ip daddr @balancers accept"] : []),
  ];
}

/** Renders nftables address sets for each role and each security group. */
function renderAddressSets(vpc: LabVpc): string[] {
  const balancers = vpc.balancers.flatMap((each) => each.addresses.map(({ address }) => address));
  const endpoints = vpc.subnets.some(({ interfaceEndpoints }) => interfaceEndpoints);
  return [
    ...renderAddressSet("interfaces", [
      ...vpc.interfaces.map(({ address }) => address),
      ...balancers,
    ]),
    ...renderAddressSet("balancers", balancers),
    ...renderAddressSet(
      "reaches_api",
      listAddressesWithRoute(vpc, ({ interfaceEndpoints }) => interfaceEndpoints),
    ),
    ...renderAddressSet(
      "reaches_s3",
      listAddressesWithRoute(vpc, ({ s3Endpoint }) => s3Endpoint),
    ),
    ...renderAddressSet(
      "reaches_internet",
      listAddressesWithRoute(vpc, () => false),
    ),
    ...renderAddressSet("endpoint_users", listVpcEndpointClients(vpc)),
    ...vpc.securityGroups.flatMap(({ id }) =>
      renderAddressSet(getSecurityGroupSetName(id), [
        ...listSecurityGroupAddresses(vpc, id),
        // A security group that no machine or load balancer uses belongs to the VPC endpoints: the
        // AWS API.
        ...(endpoints && !isSecurityGroupInUse(vpc, id) ? [labServiceAddresses.awsApi] : []),
      ]),
    ),
  ];
}

/** Lists addresses that reach a service by VPC endpoint, NAT, or internet gateway and public IP. */
function listAddressesWithRoute(
  vpc: LabVpc,
  endpoint: (subnet: LabVpc["subnets"][number]) => boolean,
): string[] {
  return vpc.interfaces
    .filter((each) => {
      const subnet = vpc.subnets.find(({ id }) => id === each.subnetId);
      if (!subnet) return false;
      if (endpoint(subnet) || subnet.way === "nat") return true;
      return subnet.way === "internet" && each.publicAddress !== undefined;
    })
    .map(({ address }) => address);
}

function listVpcEndpointClients(vpc: LabVpc): string[] {
  const served = new Set(
    vpc.subnets.filter(({ interfaceEndpoints }) => interfaceEndpoints).map(({ id }) => id),
  );
  return vpc.interfaces
    .filter(({ subnetId }) => served.has(subnetId))
    .map(({ address }) => address);
}

function listSecurityGroupAddresses(vpc: LabVpc, group: string): string[] {
  return [
    ...vpc.interfaces
      .filter((each) => each.securityGroupIds.includes(group))
      .map(({ address }) => address),
    ...vpc.balancers
      .filter((each) => each.securityGroupIds.includes(group))
      .flatMap((each) => each.addresses.map(({ address }) => address)),
  ];
}

/** Whether a machine or a load balancer uses the security group. */
function isSecurityGroupInUse(vpc: LabVpc, group: string): boolean {
  return (
    vpc.interfaces.some(
      (each) => each.machineId !== undefined && each.securityGroupIds.includes(group),
    ) || vpc.balancers.some((each) => each.securityGroupIds.includes(group))
  );
}

function renderEgressRules(vpc: LabVpc): string[] {
  return [
    "ip saddr != @interfaces return",
    ...vpc.securityGroups.flatMap((group) => [
      ...group.egress.flatMap((rule) =>
        renderPeerMatch(vpc, rule, "daddr").map(
          (to) =>
            `ip saddr @${getSecurityGroupSetName(group.id)} ${to}${renderPortMatch(rule)}return`,
        ),
      ),
      ...renderEndpointEgressRules(vpc, group),
    ]),
    "counter drop",
  ];
}

/**
 * In the lab, AWS host names do not resolve to interface endpoints' addresses. Instead, a machine
 * may reach the API if its subnet has endpoints and it may reach port 443 somewhere in the VPC.
 */
function renderEndpointEgressRules(vpc: LabVpc, group: LabSecurityGroup): string[] {
  const allowed = group.egress.some(
    (rule) =>
      rule.peer.kind === "cidr" &&
      rangesOverlap(rule.peer.cidr, vpc.cidr) &&
      ruleCoversPort(rule, 443),
  );
  if (!allowed || listVpcEndpointClients(vpc).length === 0) return [];
  return [
    `ip saddr @${getSecurityGroupSetName(group.id)} ip saddr @endpoint_users ip daddr ${labServiceAddresses.awsApi} tcp dport 443 return`,
  ];
}

function renderIngressRules(vpc: LabVpc): string[] {
  return [
    "ip daddr != @interfaces return",
    ...vpc.securityGroups.flatMap((group) =>
      group.ingress.flatMap((rule) =>
        renderPeerMatch(vpc, rule, "saddr").map(
          (from) =>
            `ip daddr @${getSecurityGroupSetName(group.id)} ${from}${renderPortMatch(rule)}return`,
        ),
      ),
    ),
    "counter drop",
  ];
}

/** Renders the match on a rule's peer. Returns nothing if the peer is an unknown security group. */
function renderPeerMatch(
  vpc: LabVpc,
  rule: LabSecurityGroupRule,
  side: "saddr" | "daddr",
): string[] {
  switch (rule.peer.kind) {
    case "cidr":
      return rule.peer.cidr === "0.0.0.0/0" ? [""] : [`ip ${side} ${rule.peer.cidr} `];
    case "group": {
      const { id } = rule.peer;
      const known = vpc.securityGroups.some((group) => group.id === id);
      return known ? [`ip ${side} @${getSecurityGroupSetName(id)} `] : [];
    }
    case "prefixList":
      return [`ip ${side} ${labServiceAddresses.s3} `];
  }
}

function renderPortMatch(rule: LabSecurityGroupRule): string {
  switch (rule.protocol) {
    case "all":
      return "";
    case "icmp":
      return "meta l4proto icmp ";
    case "tcp":
    case "udp": {
      const { fromPort, toPort } = rule;
      if (fromPort === undefined || fromPort < 0) return `meta l4proto ${rule.protocol} `;
      const range =
        toPort === undefined || toPort === fromPort ? `${fromPort}` : `${fromPort}-${toPort}`;
      return `${rule.protocol} dport ${range} `;
    }
  }
}

function ruleCoversPort(rule: LabSecurityGroupRule, port: number): boolean {
  if (rule.protocol === "all") return true;
  if (rule.protocol !== "tcp") return false;
  return (rule.fromPort ?? 0) <= port && port <= (rule.toPort ?? rule.fromPort ?? 65535);
}

/** The metadata service identifies machines by address, so no machine may use another's. */
function renderAntiSpoofingRules(vpc: LabVpc): string[] {
  return vpc.interfaces
    .filter(({ machineId }) => machineId !== undefined)
    .map(({ id, address }) => `iifname "${getVethName(id)}" ip saddr != ${address} drop`);
}

function renderPublicIpDnatRules(vpc: LabVpc): string[] {
  return vpc.interfaces
    .filter(
      (each): each is LabNetworkInterface & { publicAddress: string } =>
        each.publicAddress !== undefined,
    )
    .map(({ publicAddress, address }) => `ip daddr ${publicAddress} dnat ip to ${address}`);
}

/** A partitioned zone reaches only itself, plus the resolver and metadata service on every host. */
function renderZonePartitionChains(vpc: LabVpc): string[] {
  const rules = vpc.cutZones.flatMap((zone) => {
    const ranges = vpc.subnets.filter((subnet) => subnet.zone === zone).map(({ cidr }) => cidr);
    if (ranges.length === 0) return [];
    const inside = `{ ${ranges.join(", ")} }`;
    return [
      `ip saddr ${inside} ip daddr != ${inside} drop`,
      `ip daddr ${inside} ip saddr != ${inside} drop`,
    ];
  });
  if (rules.length === 0) return [];
  const local = ["ip daddr 169.254.0.0/16 accept", "ip saddr 169.254.0.0/16 accept"];
  return [
    // Hook in before connection tracking, so that established connections are cut too.
    ...renderNftChain(
      "cut_in",
      [...local, ...rules],
      "type filter hook prerouting priority -350; policy accept;",
    ),
    ...renderNftChain(
      "cut_out",
      [...local, ...rules],
      "type filter hook output priority -350; policy accept;",
    ),
  ];
}

function getSecurityGroupSetName(id: string): string {
  return `g_${id.replaceAll("-", "_")}`;
}

function renderAddressSet(name: string, members: readonly string[]): string[] {
  const unique = [...new Set(members)].sort();
  const elements = unique.length > 0 ? [`  elements = { ${unique.join(", ")} }`] : [];
  return [`set ${name} {`, "  type ipv4_addr", ...elements, "}"];
}

function renderNftChain(name: string, rules: readonly string[], hook?: string): string[] {
  return [
    `chain ${name} {`,
    ...(hook === undefined ? [] : [`  ${hook}`]),
    ...rules.map(indentLine),
    "}",
  ].map(indentLine);
}

function indentLine(line: string): string {
  return `  ${line}`;
}
