/** Tests the explanations of denied calls, in the forms of each AWS service and of its clients. */

import {
  parseAccessDenials,
  formatAccessDenial,
  explainAccessDenied,
} from "../../../components/contract/util/denial.ts";

const account = "123456789012";
const caller = `arn:aws:sts::${account}:assumed-role/shop-m1/i-0abc`;
const arn = (service: string, name: string): string =>
  `arn:aws:${service}:eu-central-1:${account}:${name}`;
const [volume, key] = [arn("ec2", "volume/*"), arn("kms", "key/0b7c1d52")];
const [object, role] = ["arn:aws:s3:::shop/backups/a b.db", `arn:aws:iam::${account}:role/shop-m1`];
const scp = "arn:aws:organizations::210987654321:policy/o-shop/service_control_policy/p-tags";

/** AWS's sentence; `rest` follows the action. */
const deny = (action: string, rest = ""): string =>
  `User: ${caller} is not authorized to perform: ${action} ${rest}`.trim();
const denyOn = (action: string, resource: string, why: string): string =>
  deny(action, `on resource: ${resource} ${why}`);
const lack = (action: string, resource?: string, policy = "identity-based policy"): string =>
  deny(
    action,
    `${resource === undefined ? "" : `on resource: ${resource} `}because no ${policy} allows the ${action} action`,
  );
const ec2 = "You are not authorized to perform this operation.";
const blob = "Encoded authorization failure message: aBc-_9";
const viaSsm =
  "(Service: AWSKMS; Status Code: 400; Error Code: AccessDeniedException; Request ID: 7d1e; Proxy: null)";
const keyReasons =
  "because the resource does not exist in this Region, no resource-based policies allow access, or a resource-based policy explicitly denies access";

const own = "the policies of the role or user";
const add = (Action: string, Resource: string): string =>
  `add to ${own}: ${JSON.stringify({ Effect: "Allow", Action, Resource })}`;
const allowIn = (place: string, action: string): string =>
  `allow ${action} in ${place}; an allow in ${own} is not enough`;
const exempt = (place: string): string =>
  `a statement in ${place} denies it, and no allow overrides that. Meet its condition (often a tag: settings tags and objectTags), or exempt this caller from it`;
const organisation = "a service control policy of the organisation";
const checkKey =
  "check that the KMS key exists in this region, and that its own policy admits this caller";
const decode =
  "To see the details: aws sts decode-authorization-message --encoded-message, followed by AWS's encoded message";
const unsaid = `AWS names no policy. Unless its message gives another reason, check ${own}, its permissions boundary, and the policies of the resource, the VPC endpoint and the organisation`;
const template =
  "Auto Scaling has tried a launch with this caller's permissions. It needs ec2:RunInstances, ec2:CreateTags and iam:PassRole, and the launch must pass the organisation's service control policies";

/** The forms that name a cause, each with the remedy. */
const explainedForms: Record<string, readonly [message: string, remedy: string]> = {
  "S3 quotes the resource": [lack("s3:PutObject", `"${object}"`), add("s3:PutObject", object)],
  "S3 names no resource": [lack("s3:GetObject"), `allow s3:GetObject in ${own}`],
  "STS refuses a pipeline's token": [
    "Not authorized to perform sts:AssumeRoleWithWebIdentity",
    "check that the role exists, and that its trust policy admits the token's issuer, audience and subject",
  ],
  "S3, by the bucket's policy": [
    denyOn("s3:PutObject", `"${object}"`, "with an explicit deny in a resource-based policy"),
    exempt("the policy of the bucket"),
  ],
  "S3, by an endpoint": [
    lack("s3:GetObject", `"${object}"`, "VPC endpoint policy"),
    allowIn("the policy of the VPC endpoint", "s3:GetObject"),
  ],
  "S3, by a resource control policy": [
    denyOn("s3:GetObject", `"${object}"`, "with an explicit deny in a resource control policy"),
    exempt("a resource control policy of the organisation"),
  ],
  "KMS through S3": [lack("kms:GenerateDataKey", key), add("kms:GenerateDataKey", key)],
  "KMS through S3, with a hidden key": [
    deny("kms:GenerateDataKey", `on this resource ${keyReasons}`),
    checkKey,
  ],
  "KMS, by the key's policy": [
    lack("kms:DescribeKey", key, "resource-based policy"),
    allowIn("the policy of the KMS key", "kms:DescribeKey"),
  ],
  "KMS, for a new key's tags": [lack("kms:TagResource"), `allow kms:TagResource in ${own}`],
  "KMS, for a new key": [lack("kms:CreateKey", "*"), add("kms:CreateKey", "*")],
  "KMS through SSM": [`${lack("kms:Decrypt", key)} ${viaSsm}`, add("kms:Decrypt", key)],
  "KMS, with a hidden key": [
    deny("kms:Decrypt", `on the resource associated with this ciphertext ${keyReasons}`),
    checkKey,
  ],
  "KMS, with a hidden key and no colon": [
    `User ${caller} is not authorized to perform: kms:Decrypt on the resource associated with this ciphertext because no identity-based policy allows the kms:Decrypt action`,
    `allow kms:Decrypt in ${own}`,
  ],
  "KMS through SSM, in its older words": [
    `The ciphertext refers to a customer master key that does not exist, does not exist in this region, or you are not allowed to access. ${viaSsm}`,
    checkKey,
  ],
  SSM: [
    lack("ssm:GetParameter", arn("ssm", "parameter/shop/m1/key")),
    add("ssm:GetParameter", arn("ssm", "parameter/shop/m1/key")),
  ],
  "SSM names no policy": [
    denyOn("ssm:PutParameter", arn("ssm", "parameter/shop"), "with an explicit deny"),
    exempt("a policy"),
  ],
  EC2: [
    `${ec2} ${lack("ec2:CreateVolume", volume)}. ${blob}`,
    `${add("ec2:CreateVolume", volume)}. ${decode}`,
  ],
  "EC2, for a describe": [`${ec2} ${lack("ec2:DescribeVpcs")}`, add("ec2:DescribeVpcs", "*")],
  "EC2, by a boundary": [
    `${ec2} ${lack("ec2:CreateVolume", volume, "permissions boundary")}. ${blob}`,
    `${allowIn("the permissions boundary", "ec2:CreateVolume")}. ${decode}`,
  ],
  "EC2 names the organisation's policy": [
    `${ec2} ${denyOn("ec2:CreateVolume", volume, `with an explicit deny in a service control policy: ${scp}`)}. ${blob}`,
    `${exempt(organisation)}. ${decode}`,
  ],
  "EC2 only encodes": [`${ec2} ${blob}`, `${unsaid}. ${decode}`],
  "IAM names a role": [lack("iam:GetRole", "role shop-m1"), `allow iam:GetRole in ${own}`],
  "IAM names a role, and denies explicitly": [
    denyOn("iam:PutRolePolicy", "role shop-m1", "with an explicit deny in a permissions boundary"),
    exempt("the permissions boundary"),
  ],
  "IAM names an instance profile": [
    lack("iam:GetInstanceProfile", "instance profile shop-m1", "service control policy"),
    allowIn(organisation, "iam:GetInstanceProfile"),
  ],
  "IAM names a policy, and adds a link": [
    `${lack("iam:GetPolicy", `policy arn:aws:iam::${account}:policy/shop`)}. Go to https://us-east-1.console.aws.amazon.com/iam/home?region=us-east-1#/authorization-details/4q9 for complete details`,
    add("iam:GetPolicy", `arn:aws:iam::${account}:policy/shop`),
  ],
  "IAM, for passing a role": [lack("iam:PassRole", role), add("iam:PassRole", role)],
  "STS, by the trust policy": [
    lack("sts:AssumeRole", undefined, "role trust policy"),
    allowIn("the trust policy of the role", "sts:AssumeRole"),
  ],
  "STS, explicitly": [
    deny("sts:AssumeRole", "with an explicit deny in the role trust policy"),
    exempt("the trust policy of the role"),
  ],
  "SNS writes capitals": [
    lack("SNS:CreateTopic", arn("sns", "shop")),
    add("sns:CreateTopic", arn("sns", "shop")),
  ],
  "CloudWatch, for metrics": [
    lack("cloudwatch:PutMetricData"),
    add("cloudwatch:PutMetricData", "*"),
  ],
  "CloudWatch, by a session policy": [
    lack("cloudwatch:PutMetricAlarm", arn("cloudwatch", "alarm:shop no leader"), "session policy"),
    allowIn("the policy of the session", "cloudwatch:PutMetricAlarm"),
  ],
  "Auto Scaling": [
    deny("autoscaling:DescribeTags", "with an explicit deny in an identity-based policy"),
    exempt(own),
  ],
  "the organisation, in AWS's older words": [
    deny("autoscaling:DescribeTags", "due to an explicit deny in a Service Control Policy"),
    exempt(organisation),
  ],
  "Auto Scaling, for a launch": ["You are not authorized to use launch template: lt-0a1", template],
  "load balancers": [
    lack("elasticloadbalancing:AddTags", arn("elasticloadbalancing", "targetgroup/shop/*")),
    add("elasticloadbalancing:AddTags", arn("elasticloadbalancing", "targetgroup/shop/*")),
  ],
  "Route 53": [
    lack("route53:GetHostedZone", "arn:aws:route53:::hostedzone/Z1"),
    add("route53:GetHostedZone", "arn:aws:route53:::hostedzone/Z1"),
  ],
};

const unknown = "AWS's message has the reason";

/** The forms to which a log adds nothing, each with what `explain-denied` says. */
const plainForms: Record<string, readonly [message: string, remedy: string]> = {
  "S3 across accounts": ["Access Denied", unsaid],
  "S3 blocks public access": [
    denyOn(
      "s3:PutBucketPolicy",
      '"arn:aws:s3:::shop"',
      "because public policies are prevented by the BlockPublicPolicy setting in S3 Block Public Access.",
    ),
    unknown,
  ],
  "EC2 says nothing more": [ec2, unsaid],
  "KMS gives no reason": [deny("kms:Encrypt", `on resource: ${key}`), unsaid],
  "STS gives no reason": [deny("sts:AssumeRole", `on resource: ${role}`), unsaid],
  "IAM gives no reason": [deny("iam:GetRole", "on resource: role shop-m1"), unsaid],
  "Route 53 names no action": [`User: ${caller} is not authorized to access this resource`, unsaid],
  "a type of policy that AWS may add": [lack("s3:GetObject", object, "future policy"), unknown],
};

const request = "https response error StatusCode: 403, RequestID: 7d1e";
const wrapAsProvider = (message: string): string =>
  `creating Thing (shop): operation error Service: Call, ${request}, api error AccessDenied: ${message}`;

/** What the clients put around AWS's message. */
const wrappers: readonly ((message: string) => string)[] = [
  (message) => message,
  (message) =>
    `aws: [ERROR]: An error occurred (AccessDenied) when calling the Call operation: ${message}\r\n`,
  (message) => `AccessDenied: ${message}\n\tstatus code: 403, request id: 7d1e`,
  (message) =>
    [
      `    error:   sdk-v2/provider2.go:572: sdk.helper_schema: ${wrapAsProvider(message)}: provider=aws@7.1.0`,
      "    error: 1 error occurred:",
      `    \t* ${wrapAsProvider(message)}`,
    ].join("\n"),
  (message) =>
    `"message": ${JSON.stringify(`error: 1 error occurred:\n\t* ${wrapAsProvider(message)}\n\n`)},`,
];

test.each(Object.entries(explainedForms))("a remedy is added, once: %s", (_, [message, remedy]) => {
  const explained = explainAccessDenied(message);
  expect(explained).toBe(`${message} Remedy: ${remedy}`);
  expect(explainAccessDenied(`cannot go on: ${explained}`)).toBe(`cannot go on: ${explained}`);
});

test.each(Object.entries(plainForms))("the message stays as it is: %s", (_, [message]) => {
  expect(explainAccessDenied(message)).toBe(message);
});

test.each(Object.entries({ ...explainedForms, ...plainForms }))(
  "every client's output is read: %s",
  (_, [message, remedy]) => {
    for (const wrap of wrappers) {
      const denials = parseAccessDenials(wrap(message)).map(formatAccessDenial);
      expect(denials.map((text) => text.split(". Remedy: ")[1])).toEqual([
        remedy.replace(`. ${decode}`, ""),
      ]);
    }
  },
);

test.each([
  `reading S3 Object (a): operation error S3: HeadObject, ${request}, HostID: x, api error Forbidden: Forbidden`,
  "An error occurred (403) when calling the HeadObject operation: Forbidden",
  "creating Thing (shop): AccessDeniedException: ",
  `operation error SNS: Subscribe, ${request}, AuthorizationError: Not permitted`,
])("a code alone is a denial: %s", (line) => {
  expect(parseAccessDenials(line).map(formatAccessDenial)).toEqual([`denied. Remedy: ${unsaid}`]);
});

test.each([
  "connect ETIMEDOUT",
  "Failed to restart etcd.service: Access denied",
  "etcdserver: permission denied",
  `operation error STS: GetCallerIdentity, ${request}, api error ExpiredToken: The token has expired`,
])("another error is no denial: %s", (message) => {
  expect(parseAccessDenials(message)).toEqual([]);
  expect(explainAccessDenied(message)).toBe(message);
});

test("the description names the caller, the action and the resource that AWS names", () => {
  const output = [
    lack("iam:GetRole", "role shop-m1"),
    lack("s3:GetObject", `"${object}"`),
    deny("sts:AssumeRole", `on resource: ${role}: provider=aws@7.1.0`),
    deny("kms:Decrypt", `on this resource ${keyReasons}`),
  ].join("\n");
  expect(parseAccessDenials(output).map((one) => formatAccessDenial(one).split(". ")[0])).toEqual([
    `denied: ${caller} may not call iam:GetRole on role shop-m1`,
    `denied: ${caller} may not call s3:GetObject on ${object}`,
    `denied: ${caller} may not call sts:AssumeRole on ${role}`,
    `denied: ${caller} may not call kms:Decrypt`,
  ]);
});

test("a run's output has each denial once, with its own encoded message", () => {
  const first = `${lack("ec2:CreateVolume", volume)}. ${blob}`;
  const output = `error: ${first}\nerror: ${lack("ec2:RunInstances", volume)}; ${first}`;
  expect(parseAccessDenials(output).map(({ action, encoded }) => [action, encoded])).toEqual([
    ["ec2:CreateVolume", "aBc-_9"],
    ["ec2:RunInstances", undefined],
  ]);
});

test("denials of two requests for the same operation are both kept", () => {
  const lines = ["7d1e", "8e2f"].map(
    (id) =>
      `operation error S3: PutObject, RequestID: ${id}, api error AccessDenied: Access Denied`,
  );
  expect(parseAccessDenials(lines.join("\n")).map(({ line }) => line)).toEqual(lines);
});
