/** Tags and names by which CloudWatch, IAM and the CLI identify a cluster's resources. */

/** CloudWatch namespace of all metrics. */
export const metricNamespace = "EtcdCluster";

/** Tag keys that tell IAM conditions and the CLI which cluster and member own a resource. */
export const ownerTagKeys = {
  cluster: "etcd-cluster:cluster",
  member: "etcd-cluster:member",
} as const;

/** Tag on a hung volume that names the instance it was attached to when its I/O hung. */
export const hungOnInstanceTagKey = "etcd-cluster:hung-on";

/** Tag on a hung volume that says when its I/O hung, in ISO 8601. */
export const hungAtTimeTagKey = "etcd-cluster:hung-at";

/** The value of the member tag on a volume that the member has abandoned. */
export const formatAbandonedVolumeTag = (member: string): string => `${member}-abandoned`;

/** S3's limit of tags per object. One tag is reserved for marking backups for expiry. */
export const maxS3ObjectTags = 10;
