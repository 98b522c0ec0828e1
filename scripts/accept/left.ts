/** What a run may leave behind, and how an operator removes it. Pure. */

/** A resource that still exists. */
export interface Left {
  /** Pulumi's type, or the beginning of an EC2 id. */
  readonly type: string;
  readonly id: string;
}

/** Commands for resources that cost money. They work in this order, whatever else exists. */
const commands: Readonly<Record<string, string>> = {
  "aws:autoscaling/group:Group":
    "autoscaling delete-auto-scaling-group --force-delete --auto-scaling-group-name",
  "i-": "ec2 terminate-instances --instance-ids",
  "aws:lb/loadBalancer:LoadBalancer": "elbv2 delete-load-balancer --load-balancer-arn",
  "nat-": "ec2 delete-nat-gateway --nat-gateway-id",
  "aws:cloudwatch/metricAlarm:MetricAlarm": "cloudwatch delete-alarms --alarm-names",
  "aws:cloudwatch/dashboard:Dashboard": "cloudwatch delete-dashboards --dashboard-names",
};

/** What `etcd-cluster purge` deletes, once everything else in EC2 is gone. */
const kept = ["vol-", "aws:s3/bucket:Bucket", "aws:kms/alias:Alias", "aws:kms/key:Key"];

/** The type of a thing in EC2, by its id. */
export function typeOfId(id: string): string {
  return id.slice(0, id.indexOf("-") + 1);
}

const kindOf = ({ type }: Left): string => type.replace(/^.*:|-$/g, "");

/** What an operator does about all of it, in this order: a command if one is enough, else the resource is named. */
export function remedies(left: readonly Left[], cluster: string, region: string): string[] {
  const others = left.filter(({ type }) => !(type in commands) && !kept.includes(type));
  return [
    ...Object.entries(commands).flatMap(([type, command]) =>
      left
        .filter((each) => each.type === type)
        .map(({ id }) => `aws --region ${region} ${command} ${id}`),
    ),
    ...others.map((each) => `in AWS's console: ${kindOf(each)} ${each.id}`),
    ...(left.some(({ type }) => kept.includes(type))
      ? [`etcd-cluster purge ${cluster} --region ${region} --confirm ${cluster}`]
      : []),
  ];
}

/** What is left, for the report, which contains no ids: the number of each kind. */
export function leftInWords(left: readonly Left[]): string[] {
  const kinds = left.map(kindOf);
  return [...new Set(kinds)].map(
    (kind) => `${kinds.filter((each) => each === kind).length} × ${kind}`,
  );
}
