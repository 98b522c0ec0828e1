/** Tests the explanations of denied calls. */

import {
  parseAccessDenials,
  formatAccessDenial,
  explainAccessDenied,
} from "../../../components/contract/util/denial.ts";

const caller = "arn:aws:sts::123456789012:assumed-role/etcd-m1-eu-central-1/i-0abc";
const volume = "arn:aws:ec2:eu-central-1:123456789012:volume/*";
const start = `User: ${caller} is not authorized to perform: ec2:CreateVolume on resource: ${volume}`;

/** AWS's sentences, by what decides. */
const kinds: [string, string, RegExp][] = [
  [
    "no statement allows it",
    "because no identity-based policy allows the ec2:CreateVolume action",
    /nothing in the policies of the role or user allows it\. Add: \{"Effect":"Allow","Action":"ec2:CreateVolume","Resource":"arn:aws:ec2:eu-central-1:123456789012:volume\/\*"\}$/,
  ],
  [
    "a boundary",
    "because no permissions boundary allows the ec2:CreateVolume action",
    /nothing in its permissions boundary allows it\. Add: \{/,
  ],
  [
    "the organisation",
    "with an explicit deny in a service control policy",
    /a statement in a service control policy of the organisation denies it\. Meet its condition \(often a tag/,
  ],
  [
    "the organisation, with the policy's name",
    "with an explicit deny in a service control policy: arn:aws:organizations::1:policy/o-1/service_control_policy/p-1",
    /a statement in a service control policy of the organisation denies it/,
  ],
  [
    "an endpoint",
    "because no VPC endpoint policy allows the ec2:CreateVolume action",
    /nothing in the policy of the VPC endpoint allows it/,
  ],
  ["AWS does not say", "", /nothing in a policy allows it/],
];

test.each(kinds)("%s", (_, why, expected) => {
  const [denial] = parseAccessDenials(
    `api error UnauthorizedOperation: ${`${start} ${why}`.trim()}`,
  );
  expect(denial).toMatchObject({ action: "ec2:CreateVolume", resource: volume, caller });
  expect(denial && formatAccessDenial(denial)).toMatch(expected);
});

test("an encoded message comes with the command that decodes it", () => {
  const message = `You are not authorized to perform this operation. ${start} with an explicit deny in a service control policy. Encoded authorization failure message: aBc-_9`;
  expect(explainAccessDenied(message)).toMatch(/ --encoded-message aBc-_9$/);
});

test("other errors are unchanged", () => {
  for (const message of ["connect ETIMEDOUT", "Access Denied", "The bucket does not exist"]) {
    expect(explainAccessDenied(message)).toBe(message);
  }
});

test("a run's output has each denial once, with its own message", () => {
  const other = start.replaceAll("ec2:CreateVolume", "ec2:RunInstances");
  const output = [
    `error: ${start} with an explicit deny in a service control policy. Encoded authorization failure message: one`,
    `error: ${start} with an explicit deny in a service control policy. Encoded authorization failure message: one`,
    `error: ${other} because no identity-based policy allows the ec2:RunInstances action`,
  ].join("\n");
  expect(parseAccessDenials(output).map(({ action, encoded }) => [action, encoded])).toEqual([
    ["ec2:CreateVolume", "one"],
    ["ec2:RunInstances", undefined],
  ]);
});
