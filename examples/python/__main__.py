"""A cluster, and a certificate for its client."""

import pulumi
import pulumi_etcd_cluster as etcd

config = pulumi.Config()

cluster = etcd.EtcdCluster(
    "python",
    admin_cidrs=config.require_object("adminCidrs"),
    artifacts=config.get_object("artifacts"),
    size=config.get_int("size"),
    volume_size_gi_b=config.get_int("volumeSizeGiB"),
    instance_type="t3.small",
    backend_quota_gi_b=1,
    deletion_protection=config.get_bool("deletionProtection"),
    client_certificates={"app": etcd.ClientCertificateOptionsArgs()},
)

pulumi.export("endpoints", cluster.client_endpoints)
# Endpoints, authorities, certificate and key; a secret.
pulumi.export("app", cluster.client_connections["app"])
