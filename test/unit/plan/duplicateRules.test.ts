/** Tests the warning of a rule that was added by hand. */

import { checkDuplicateIngressRules } from "../../../components/plan/network/duplicateRules.ts";
import { buildFirewallRules } from "../../../components/plan/network/firewall.ts";

const planned = buildFirewallRules({
  adminCidrs: ["203.0.113.7/32"],
  clientCidrs: ["10.0.0.0/8"],
  closed: false,
});
const groups = { members: "sg-m", balancer: "sg-l", bastion: "sg-b", clients: "sg-c" };
const ssh = {
  securityGroupRuleId: "sgr-1",
  securityGroupId: "sg-b",
  isEgress: false,
  ipProtocol: "tcp",
  fromPort: 22,
  toPort: 22,
  cidrIpv4: "203.0.113.7/32",
};
const problems = (changes: object) =>
  checkDuplicateIngressRules(planned, groups, [{ ...ssh, ...changes }], "eu-west-1");

test("the same rule is named, with the command that removes it", () => {
  expect(problems({}).map(({ path, remedy }) => [path, remedy.split(": ")[1]])).toEqual([
    [
      "adminCidrs",
      "aws ec2 revoke-security-group-ingress --region eu-west-1 --group-id sg-b --security-group-rule-ids sgr-1",
    ],
  ]);
  const client = { securityGroupId: "sg-l", fromPort: 2379, toPort: 2379, cidrIpv4: "10.0.0.0/8" };
  expect(problems(client).map(({ path }) => path)).toEqual(["clientCidrs"]);
});

test.each([
  { securityGroupId: "sg-m" },
  { isEgress: true },
  { ipProtocol: "udp" },
  { fromPort: 0 },
  { toPort: 23 },
  { cidrIpv4: "203.0.113.0/24" },
])("a rule that differs in %j is left alone", (changes) => {
  expect(problems(changes)).toEqual([]);
});
