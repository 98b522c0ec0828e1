/** The limits of the network's settings. */

import { formatCidr, overlaps, parseAddress, parseCidr, type Cidr } from "../network/ipv4.ts";
import {
  blockOfAddress,
  maxZones,
  memberNames,
  sizes,
  subnetBits,
  toleratedFailures,
  zonesNeeded,
} from "../network/layout.ts";
import { domainProblem, isCertificateName } from "../names.ts";
import { Egress, type ResolvedOptions } from "./options.ts";
import type { Problem } from "../../contract/problems.ts";
import { isKnownRegion, isRegionName, isZoneOf } from "../network/regions.ts";

/** Smallest and largest subnets and VPCs of AWS. */
const awsPrefixes = { largestVpc: 16, smallestSubnet: 28 };

/** Most entries in a list of blocks; a security group can have 60 rules in each direction. */
const maxBlocks = 40;

/** Blocks that a VPC cannot use. */
const unusableBlocks: Readonly<Record<string, string>> = {
  "127.0.0.0/8": "loopback",
  "169.254.0.0/16": "link-local, where AWS has its metadata, time and DNS services",
  "198.19.0.0/16": "used by AWS itself",
  "224.0.0.0/3": "multicast and reserved",
};

/** Checks everything about zones, addresses and names. */
export function validateNetwork(options: ResolvedOptions): Problem[] {
  return [
    ...zones(options),
    ...(options.existingNetwork === undefined ? vpcCidr(options) : existingNetwork(options)),
    ...egress(options),
    ...adminCidrs(options),
    ...bastion(options),
    ...clientCidrs(options),
    ...memberAddresses(options),
    ...domain(options),
    ...hostedZone(options),
    ...endpointNames(options),
  ];
}

function zones(options: ResolvedOptions): Problem[] {
  const { region, size } = options;
  const path = "zones";
  const found = options.zones.flatMap((zone, index): Problem[] =>
    !isRegionName(region) || isZoneOf(zone, region)
      ? []
      : [
          {
            path: `${path}[${index}]`,
            value: zone,
            rule: `this is not an availability zone of ${region}`,
            remedy: `name zones like ${region}a`,
          },
        ],
  );
  if (new Set(options.zones).size !== options.zones.length) {
    found.push({
      path,
      value: options.zones,
      rule: "a zone is listed twice",
      remedy: "list each zone once",
    });
  }
  if (options.zones.length > maxZones) {
    found.push({
      path,
      value: options.zones,
      rule: `the VPC has room for ${maxZones} zones`,
      remedy: `list at most ${maxZones}`,
    });
  }
  const isUnknown = options.zones.length === 0 && !isKnownRegion(region);
  if (sizes.includes(size) && options.zones.length < zonesNeeded(size) && !isUnknown) {
    found.push({
      path,
      value: options.zones,
      rule: `${size} members tolerate ${toleratedFailures(size)} failures, so they need ${zonesNeeded(size)} zones to survive the loss of one`,
      remedy: size === 1 ? "list a zone" : "list more zones, or choose another region, or size 1",
    });
  }
  return found;
}

function vpcCidr(options: ResolvedOptions): Problem[] {
  const value = options.vpcCidr;
  const path = "vpcCidr";
  const cidr = parseCidr(value);
  if (cidr === undefined) {
    return [malformed(path, value)];
  }
  const smallest = awsPrefixes.smallestSubnet - subnetBits;
  if (cidr.prefix < awsPrefixes.largestVpc) {
    return [
      {
        path,
        value,
        rule: `a VPC is a /${awsPrefixes.largestVpc} at most`,
        remedy: "choose a smaller block",
      },
    ];
  }
  if (cidr.prefix > smallest) {
    return [
      {
        path,
        value,
        rule: `its subnets would be /${cidr.prefix + subnetBits}, which is too small: AWS's smallest is /${awsPrefixes.smallestSubnet}, and it reserves five addresses of that`,
        remedy: `choose a /${smallest} or larger`,
      },
    ];
  }
  return Object.entries(unusableBlocks).flatMap(([block, use]): Problem[] =>
    overlapsText(cidr, block)
      ? [
          {
            path,
            value,
            rule: `it overlaps ${block} (${use})`,
            remedy: "choose a private block, for instance 10.42.0.0/16",
          },
        ]
      : [],
  );
}

function existingNetwork(options: ResolvedOptions): Problem[] {
  const { vpcId, subnets } = options.existingNetwork ?? { vpcId: "", subnets: [] };
  const path = "existingNetwork";
  const id = (at: string, value: unknown, kind: string): Problem[] =>
    typeof value === "string" && !new RegExp(`^${kind}-[0-9a-f]{8,17}$`).test(value)
      ? [
          {
            path: at,
            value,
            rule: `this is not the id of a ${kind}`,
            remedy: `give an id like ${kind}-0123456789abcdef0`,
          },
        ]
      : [];
  const found = [
    ...id(`${path}.vpcId`, vpcId, "vpc"),
    ...subnets.flatMap((each, index) => [
      ...id(`${path}.subnets[${index}].privateSubnetId`, each.privateSubnetId, "subnet"),
      ...(each.publicSubnetId === undefined && options.bastion.create
        ? [
            {
              path: `${path}.subnets[${index}].publicSubnetId`,
              value: undefined,
              rule: "the bastion needs a public subnet",
              remedy: "add one, or go without a bastion: bastion.create or bastion.host",
            },
          ]
        : id(`${path}.subnets[${index}].publicSubnetId`, each.publicSubnetId, "subnet")),
    ]),
  ];
  if (subnets.length === 0) {
    found.push({
      path: `${path}.subnets`,
      value: subnets,
      rule: "an existing VPC needs a list of its subnets",
      remedy: "list zone, privateSubnetId and publicSubnetId for every zone",
    });
  }
  const covered = subnets.map((each) => each.zone);
  if (new Set(covered).size !== covered.length) {
    found.push({
      path: `${path}.subnets`,
      value: covered,
      rule: "a zone has two entries",
      remedy: "list one private and one public subnet per zone",
    });
  }
  const missing = options.zones.filter((zone) => !covered.includes(zone));
  if (subnets.length > 0 && missing.length > 0) {
    found.push({
      path: `${path}.subnets`,
      value: covered,
      rule: `there are no subnets for ${missing.join(", ")}`,
      remedy: "add them, or leave these zones out of `zones`",
    });
  }
  return found;
}

function egress({ egress: value }: ResolvedOptions): Problem[] {
  const choices: readonly string[] = Object.values(Egress);
  return choices.includes(value)
    ? []
    : [
        {
          path: "egress",
          value,
          rule: `it has to be one of ${choices.join(", ")}`,
          remedy: "choose one of them, or leave it out for nat",
        },
      ];
}

function adminCidrs(options: ResolvedOptions): Problem[] {
  const path = "adminCidrs";
  const found = blocks(path, options.adminCidrs);
  if (options.adminCidrs.length === 0) {
    found.push({
      path,
      value: options.adminCidrs,
      rule: "Pulumi itself reaches the members by SSH, so at least one block must be allowed",
      remedy:
        "add the block of the machine that runs `pulumi up`, for instance its address with /32",
    });
  }
  options.adminCidrs.forEach((value, index) => {
    const cidr = parseCidr(value);
    if (cidr === undefined) {
      return;
    }
    if (cidr.prefix < 8 && !options.allowAdminFromAnywhere) {
      found.push({
        path: `${path}[${index}]`,
        value,
        rule: "this opens an SSH port to the whole internet",
        remedy: "list your own blocks, or set allowAdminFromAnywhere to true if you mean it",
      });
    } else if (
      options.existingNetwork === undefined &&
      options.bastion.create &&
      overlapsText(cidr, options.vpcCidr)
    ) {
      if (cidr.prefix >= 8) {
        found.push({
          path: `${path}[${index}]`,
          value,
          rule: `it overlaps the VPC (${options.vpcCidr}), but administrators connect from outside`,
          remedy: "list the blocks from which they connect, or give the VPC another vpcCidr",
        });
      }
    }
  });
  return found;
}

function bastion({ bastion: given }: ResolvedOptions): Problem[] {
  const { create, host, port = 22, user = "admin", hostKey, privateKey } = given;
  const problem = (
    part: string,
    shown: { readonly value?: unknown },
    rule: string,
    remedy: string,
  ): Problem => ({ path: `bastion.${part}`, ...shown, rule, remedy });
  if (host === undefined) {
    const about = (["port", "user", "hostKey", "privateKey"] as const).filter(
      (part) => given[part] !== undefined,
    );
    return about.map((part) =>
      problem(part, {}, "it is only for a bastion of your own", "set bastion.host"),
    );
  }
  const checks: readonly (readonly [boolean, Problem])[] = [
    [
      create,
      problem(
        "create",
        { value: create },
        `there can be only one bastion, and bastion.host is ${host}`,
        "leave one of the two out",
      ),
    ],
    [
      host.startsWith("*") || (!isCertificateName(host) && parseAddress(host) === undefined),
      problem(
        "host",
        { value: host },
        "this is neither a host name nor an IPv4 address",
        "write it like bastion.corp.example",
      ),
    ],
    [
      !Number.isSafeInteger(port) || port < 1 || port > 65_535,
      problem("port", { value: port }, "a port is a number from 1 to 65535", "leave it out for 22"),
    ],
    [
      !/^[a-z_][a-z0-9_.-]{0,31}$/.test(user),
      problem("user", { value: user }, "this is not a user name", "leave it out for admin"),
    ],
    [
      !/^(ssh-ed25519|ecdsa-sha2-nistp256|ssh-rsa) [A-Za-z0-9+/=]+$/.test(hostKey ?? ""),
      problem(
        "hostKey",
        {},
        "without its host key, another machine could pretend to be the bastion",
        "copy type and key from its /etc/ssh/ssh_host_ed25519_key.pub",
      ),
    ],
    [
      privateKey === undefined ||
        (typeof privateKey === "string" && !privateKey.startsWith("-----BEGIN ")),
      problem(
        "privateKey",
        {},
        "a login on the bastion needs the user's private key in OpenSSH's form",
        "use the whole file, as a secret",
      ),
    ],
  ];
  return checks.flatMap(([isWrong, found]) => (isWrong ? [found] : []));
}

function hostedZone({ hostedZone: value }: ResolvedOptions): Problem[] {
  return value === undefined || /^(none|Z[A-Z0-9]{1,31})$/.test(value)
    ? []
    : [
        {
          path: "hostedZone",
          value,
          rule: "a hosted zone needs its id",
          remedy: "write it like Z0123456789ABCDEFGHIJ, or none for no names",
        },
      ];
}

function clientCidrs(options: ResolvedOptions): Problem[] {
  const path = "clientCidrs";
  const world = options.clientCidrs.flatMap((value, index): Problem[] => {
    const cidr = parseCidr(value);
    return cidr !== undefined && cidr.prefix < 8
      ? [
          {
            path: `${path}[${index}]`,
            value,
            rule: "etcd's client port is never opened to the whole internet",
            remedy: "list the blocks of your clients, or give them the clientSecurityGroup",
          },
        ]
      : [];
  });
  return [...blocks(path, options.clientCidrs), ...world];
}

/** Rules for every list of blocks. */
function blocks(path: string, values: readonly string[]): Problem[] {
  const found: Problem[] = [];
  const seen: Cidr[] = [];
  values.forEach((value, index) => {
    const cidr = parseCidr(value);
    if (cidr === undefined) {
      found.push(malformed(`${path}[${index}]`, value));
      return;
    }
    const other = seen.find((each) => overlaps(each, cidr));
    if (other !== undefined) {
      found.push({
        path: `${path}[${index}]`,
        value,
        rule: `it overlaps ${formatCidr(other)} of the same list`,
        remedy: "keep the larger of the two",
      });
    }
    seen.push(cidr);
  });
  if (values.length > maxBlocks) {
    found.push({
      path,
      value: `${values.length} blocks`,
      rule: `a security group has room for ${maxBlocks} blocks`,
      remedy: "join neighbouring blocks",
    });
  }
  return found;
}

function malformed(path: string, value: string): Problem {
  return {
    path,
    value,
    rule: "a CIDR is four numbers up to 255, a slash and a prefix length, with all bits after the prefix zero",
    remedy: "write it like 10.42.0.0/16, or 203.0.113.7/32 for one address",
  };
}

function overlapsText(cidr: Cidr, text: string): boolean {
  const other = parseCidr(text);
  return other !== undefined && overlaps(cidr, other);
}

function memberAddresses(options: ResolvedOptions): Problem[] {
  const names = sizes.includes(options.size) ? memberNames(options.size) : [];
  const isOwnVpc = options.existingNetwork === undefined && vpcCidr(options).length === 0;
  const taken = new Map<string, string>();
  return Object.entries(options.memberAddresses).flatMap(([member, value]): Problem[] => {
    const path = `memberAddresses[${JSON.stringify(member)}]`;
    const problem = (rule: string, remedy: string): Problem[] => [{ path, value, rule, remedy }];
    if (!names.includes(member)) {
      return problem(
        "there is no such member",
        names.length === 0 ? "correct `size` first" : `members are m1 to m${names.length}`,
      );
    }
    if (parseAddress(value) === undefined) {
      return problem("this is not an IPv4 address", "write it like 10.42.0.10");
    }
    const other = taken.get(value);
    if (other !== undefined) {
      return problem(`${other} has it already`, "give every member an address of its own");
    }
    taken.set(value, member);
    // Which zone's subnet it has to be in depends on where the member is: plan/settings/places.ts.
    if (isOwnVpc && blockOfAddress(value, options.vpcCidr) === undefined) {
      return problem(
        `it is outside the private subnets, which are the lower half of ${options.vpcCidr}`,
        "choose one inside the private subnet of the member's zone",
      );
    }
    return [];
  });
}

function domain({ domain: value }: ResolvedOptions): Problem[] {
  const rule = domainProblem(value);
  return rule === undefined
    ? []
    : [{ path: "domain", value, rule, remedy: "choose a domain like etcd.internal" }];
}

/** With more names, certificates would be too long: a desired state has room for 16 KiB each. */
const mostEndpointNames = 20;

function endpointNames({ endpointNames: names }: ResolvedOptions): Problem[] {
  const found = names.flatMap((name, index): Problem[] =>
    isCertificateName(name) || parseAddress(name) !== undefined
      ? []
      : [
          {
            path: `endpointNames[${index}]`,
            value: name,
            rule: "a certificate contains names in lower case, without protocol or port, and IPv4 addresses",
            remedy: "write it like etcd.corp.example, *.corp.example or 192.0.2.7",
          },
        ],
  );
  return names.length <= mostEndpointNames
    ? found
    : [
        ...found,
        {
          path: "endpointNames",
          value: names.length,
          rule: `a certificate can have at most ${mostEndpointNames} names of your own`,
          remedy: "use one with a wildcard, like *.corp.example",
        },
      ];
}
