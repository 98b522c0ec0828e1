# Five members that survive the loss of a zone, or of any two machines; data, bucket and key stay when the stack is destroyed.
config:
  aws:region: eu-central-1
  etcd-cluster:clusterName: etcd-prod
  etcd-cluster:size: 5
  # 16 GiB: a member carries a database of half its memory.
  etcd-cluster:instanceType: r7i.large
  etcd-cluster:egress: natPerZone
  etcd-cluster:volumeSizeGiB: 40
  etcd-cluster:backendQuotaGiB: 8
  etcd-cluster:deletionProtection: true
  # Who hears of alarms: email, or topicArn of a topic that you have. Without either, subscribe to the output alarmTopicArn.
  # etcd-cluster:monitoring: { email: etcd@example.com }
  # The checklist in docs/production.md explains the following settings.
  # Deliver each client's renewed certificate through Parameter Store.
  # etcd-cluster:clientCertificates: { app: { parameterName: /app/etcd-connection } }
  # Admit clients that are not in the output clientSecurityGroup, and limit each client to its prefixes.
  # etcd-cluster:clientCidrs: [10.42.0.0/16]
  # etcd-cluster:accessControl: { enabled: true, users: { app: [{ prefix: /app/, access: readwrite }] } }
  # Copy the backups to another region. backup.copyTo copies them to another account.
  # etcd-cluster:backup: { secondRegion: eu-west-1 }
  # Give each person on call their own SSH key.
  # etcd-cluster:operators: { alice: { role: admin, sshPublicKey: ssh-ed25519 AAAA… } }
  etcd-cluster:adminCidrs:
    # As in Pulumi.dev.yaml: add your own blocks for AWS; this one matches no address there, and is the lab's link to the host.
    - 198.18.0.0/15
