# Made from the table of alarms (components/plan/monitoring/alarms.ts). Thresholds and labels are those of one cluster: a program gets its own
# cluster's as `cluster.prometheusRules`.
groups:
  - name: "etcd etcd"
    rules:
      - alert: EtcdNoLeader
        expr: "(max without(etcd_cluster) (max(etcd_server_has_leader{job=\"etcd\",etcd_cluster=\"etcd\"}) < 1 or absent(etcd_server_has_leader{job=\"etcd\",etcd_cluster=\"etcd\"})) and on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d])) or ((max(etcd_server_has_leader{job=\"etcd\",etcd_cluster=\"\"}) < 1 or absent(etcd_server_has_leader{job=\"etcd\",etcd_cluster=\"\"})) unless on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d]))"
        for: 2m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "The cluster has no leader, or no member sends metrics. Without a leader, etcd accepts no writes and answers only serializable (possibly stale) reads."
          description: "`etcd-cluster status` shows what every member is waiting for. If a quorum of machines is alive, they elect a leader within seconds; if not, recovery starts once every member has written its state to the bucket: at once if a majority has lost its data, otherwise after `recovery.quorumLossSeconds`. If a member stays silent, recovery waits for it: bring it back if you can, or else fence it and restore (docs/runbooks/restore.md#restore-without-a-quorum). If clients are still served, the zone of the only NAT gateway may be down, which silences the metrics."
          runbook: "docs/operations.md#no-leader"
      - alert: EtcdQuorumAtRisk
        expr: "(max without(etcd_cluster) (sum(up{job=\"etcd\",etcd_cluster=\"etcd\"}) < 3 or absent(up{job=\"etcd\",etcd_cluster=\"etcd\"})) and on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d])) or ((sum(up{job=\"etcd\",etcd_cluster=\"\"}) < 3 or absent(up{job=\"etcd\",etcd_cluster=\"\"})) unless on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d]))"
        for: 5m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "At most 2 of 3 members answer, or none sends metrics. If one more fails, etcd accepts no writes."
          description: "`etcd-cluster status` says why the others do not answer: they are down (`member-down`), their machines are being replaced (docs/runbooks/diagnose.md#why-was-a-machine-replaced), or clients have used up their connections (docs/runbooks/members.md#too-many-connections). Until they answer, stop no other member: no `pulumi up`, no reboot. Right after the cluster has grown, older samples may raise this alarm for two minutes."
          runbook: "docs/operations.md#quorum-at-risk"
      - alert: EtcdLeaderChanges
        expr: "(max without(etcd_cluster) (max(increase(etcd_server_leader_changes_seen_total{job=\"etcd\",etcd_cluster=\"etcd\"}[15m])) >= 4) and on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d])) or ((max(increase(etcd_server_leader_changes_seen_total{job=\"etcd\",etcd_cluster=\"\"}[15m])) >= 4) unless on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d]))"
        for: 0m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "The leader keeps changing. Writes stop during each election."
          description: "Run `etcd-cluster events`: if an agent has moved the leader, a line `moved leadership` says why. For an election without such a line, look there for a crash or a new machine (docs/runbooks/diagnose.md#why-was-a-machine-replaced), and ask who ran `etcdctl move-leader`. Otherwise check `fsync-slow` and the CPU load of the machines, then the network between the zones. A rolling update of all members causes two changes at most, unless the database takes more than 2 s to hash."
          runbook: "docs/operations.md#leader-changes"
      - alert: EtcdMembersUnexpected
        expr: "abs(etcdcluster_member_count_maximum{cluster=\"etcd\",member=\"\"} - 3) > 0"
        for: 30m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "etcd's member list has more or fewer than the configured 3 members."
          description: "A change of `size` may raise this alarm for five minutes. If the change was interrupted, run `pulumi up` again; it continues where it stopped. If the list has a member that does not belong to the cluster, remove it with `etcd-cluster etcdctl -- member remove <id>`."
          runbook: "docs/operations.md#members-unexpected"
      - alert: EtcdClusterIdMismatch
        expr: "max(etcdcluster_cluster_id_mismatch_maximum{cluster=\"etcd\",member=\"\"}) > 0"
        for: 2m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "A member reports another cluster id: there are two clusters, and clients may be writing to either."
          description: "Stop the clients. `etcd-cluster status --json` shows each member's `clusterId`. The right cluster is the one with the `generation` of the cluster record (`aws s3 cp s3://<bucket>/control/cluster.json -`); `/var/lib/etcd/data/etcd-cluster.json` on each member names the generation there. Terminate the other cluster's machines with `etcd-cluster fence`, which keeps their volumes."
          runbook: "docs/operations.md#cluster-id-mismatch"
      - alert: EtcdMemberDown
        expr: "(max without(etcd_cluster) (up{job=\"etcd\",etcd_cluster=\"etcd\"} == 0 or etcd_server_has_leader{job=\"etcd\",etcd_cluster=\"etcd\"} == 0 or process_max_fds{job=\"etcd\",etcd_cluster=\"etcd\"} - process_open_fds{job=\"etcd\",etcd_cluster=\"etcd\"} <= 150) and on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d])) or ((up{job=\"etcd\",etcd_cluster=\"\"} == 0 or etcd_server_has_leader{job=\"etcd\",etcd_cluster=\"\"} == 0 or process_max_fds{job=\"etcd\",etcd_cluster=\"\"} - process_open_fds{job=\"etcd\",etcd_cluster=\"\"} <= 150) unless on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d]))"
        for: 10m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "The member sends no metrics, does not answer a linearizable read, or accepts no new connection."
          description: "Run `etcd-cluster status`. If it says `too many connections`, the member is not down: follow docs/runbooks/members.md#too-many-connections. Otherwise read `etcd-cluster logs <name>`. A dead machine is replaced by its auto scaling group (docs/runbooks/diagnose.md#why-was-a-machine-replaced); if the new one does not start, `etcd-cluster status` says why (docs/runbooks/diagnose.md#no-machine-starts). If etcd runs but does not rejoin, the members' security group may have lost a rule for port 2380, which open connections hide until a restart: `pulumi up --refresh` puts it back."
          runbook: "docs/operations.md#member-down"
      - alert: EtcdMemberDistrusted
        expr: "etcdcluster_distrusted_maximum{cluster=\"etcd\",member!=\"\"} > 0"
        for: 3m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "Backups under this member's name cannot have come from its agent: an attacker may have its machine or its role. The other members ignore them."
          description: "Run `etcd-cluster logs` for any other member to find the suspicious object. If it was put there by hand, delete it. Otherwise evict the member (docs/runbooks/members.md#evict-a-compromised-member). If all members have this alarm, an old cluster record was put back: follow docs/runbooks/members.md#put-the-cluster-record-back."
          runbook: "docs/operations.md#member-distrusted"
      - alert: EtcdVolumeHangs
        expr: "max(etcdcluster_volume_hangs_maximum{cluster=\"etcd\",member=\"\"}) > 0"
        for: 1m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "A member's data volume has not answered for 30 s."
          description: "`etcd-cluster status --verbose` names the member and its volume. While the others have a quorum it heals by itself: after two minutes it gets another machine (docs/runbooks/diagnose.md#why-was-a-machine-replaced), and if the volume hangs there too, another volume (docs/runbooks/members.md#after-a-volume-was-lost). Nothing is replaced if the others have no quorum, or if the member has abandoned a volume in the last six hours: look at `aws ec2 describe-volume-status --volume-ids <volume>`. If `io-enabled` has failed, EBS suspects inconsistent data, and the volume returns only after `aws ec2 enable-volume-io --volume-id <volume>`; then run `etcd-cluster verify`. Otherwise either wait or run `etcd-cluster replace-volume`."
          runbook: "docs/operations.md#volume-hangs"
      - alert: EtcdWaiting
        expr: "max(etcdcluster_waiting_maximum{cluster=\"etcd\",member=\"\"}) > 0"
        for: 15m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "A member's agent has been waiting, refusing or failing for 15 minutes, or knows that its machine could not be replaced."
          description: "`etcd-cluster status` shows which member, and why. Look the name of a wait up in docs/membership.md#waits-and-what-ends-them, and a refusal in docs/membership.md#what-a-refusal-needs. `failing` is an error that the agent keeps retrying: `etcd-cluster logs <name>` shows it. If a member `could not be replaced`, it still serves, but would not come back after a failure: follow docs/runbooks/deleted.md#a-member-could-not-be-replaced."
          runbook: "docs/operations.md#waiting"
      - alert: EtcdFactsMissing
        expr: "max(etcdcluster_unknown_maximum{cluster=\"etcd\",member=\"\"}) > 0"
        for: 15m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "A healthy member cannot measure everything that the other alarms need."
          description: "The dashboard shows which member; `etcd-cluster logs <name>` shows why: it cannot reach the bucket, or etcd's metrics listener on port 2381 does not answer."
          runbook: "docs/operations.md#facts-missing"
      - alert: EtcdCorrupt
        expr: "max(etcdcluster_corrupt_maximum{cluster=\"etcd\",member=\"\"}) > 0"
        for: 1m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "etcd has raised its CORRUPT alarm and accepts no writes: the members' data differs."
          description: "After `etcd-cluster migrate out` this alarm is expected: leave it. Otherwise, do not take a backup or move the leader, and follow docs/runbooks/members.md#repair-a-corrupt-member."
          runbook: "docs/operations.md#corrupt"
      - alert: EtcdMachineOrVolumeLost
        expr: "max(etcdcluster_machine_or_volume_lost_maximum{cluster=\"etcd\",member=\"\"}) > 0"
        for: 1m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "A member has lost its machine or its data volume. The cluster repairs that by itself, and may have done so already."
          description: "`etcd-cluster status` says whether the member is back, and for a week what was lost. The alarm clears within five minutes either way; a member that stays away raises `member-down`. Find the cause, above all if losses repeat (docs/runbooks/diagnose.md#why-was-a-machine-replaced). After a lost volume, run `pulumi up` (docs/runbooks/members.md#after-a-volume-was-lost). The alarm is expected after `unfence`, `replace-volume`, and `replace` of a member that hangs or does not answer."
          runbook: "docs/operations.md#machine-or-volume-lost"
      - alert: EtcdPossibleDataLoss
        expr: "max(etcdcluster_possible_data_loss_maximum{cluster=\"etcd\",member=\"\"}) > 0"
        for: 1m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "Within the last hour the cluster repaired itself in a way that may have lost acknowledged writes: it recovered from a lost majority, or a member gave up data that differed from the others'. Or keys have vanished, or values are damaged."
          description: "After a recovery, restart clients that cache without watching, such as Vault, at once: until then they may serve what was lost, and lose the writes that they acknowledge. Tell the owners of all clients to check their last writes; watches have ended, and revisions have jumped. For a week, `etcd-cluster status` says what happened, from which copy, and what may be missing. The alarm clears after an hour. After a member differed, follow docs/runbooks/members.md#find-the-writes-that-a-diverged-member-had. For vanished keys, follow docs/runbooks/restore.md#keys-have-vanished. Damaged values also raise `values-damaged`."
          runbook: "docs/operations.md#possible-data-loss"
      - alert: EtcdValuesDamaged
        expr: "max(etcdcluster_values_damaged_maximum{cluster=\"etcd\",member=\"\"}) > 0"
        for: 1m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "The cluster was restored from one member's data, and that had values which the backups and the log archive contradict. Every member serves them."
          description: "Follow docs/runbooks/restore.md#values-are-damaged. The alarm clears after an hour, whether or not the values are repaired, and `etcd-cluster status` tells of them for a week."
          runbook: "docs/operations.md#values-damaged"
      - alert: EtcdNoHealthyTarget
        expr: "max(aws_networkelb_healthy_host_count_maximum{load_balancer=~\"net/etcd/.+\"}) < 1"
        for: 5m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "No member passes the load balancer's health check. Its clients may not reach etcd."
          description: "If `etcd-cluster status` shows no healthy member, start there. Otherwise the load balancer cannot reach port 2381 of the members: `aws elbv2 describe-target-groups --names <cluster>-client` gives the target group's ARN, and `aws elbv2 describe-target-health --target-group-arn <arn>` the reason, usually a security group or a network ACL. `pulumi up --refresh` restores the cluster's own rules. Meanwhile, clients can use `clientEndpoints`."
          runbook: "docs/operations.md#no-healthy-target"
      - alert: EtcdMemoryLow
        expr: "max(etcdcluster_memory_used_maximum{cluster=\"etcd\",member=\"\"}) > 85"
        for: 1m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "A member is running out of memory. All members hold the same data, so they may fail together."
          description: "`etcd-cluster status` names the member. Slow the clients that write or read large values, and choose an `instanceType` with more memory. If the cluster is down already, do not restore it: follow docs/runbooks/members.md#out-of-memory."
          runbook: "docs/operations.md#memory-low"
      - alert: EtcdDbNearQuota
        expr: "(max without(etcd_cluster) (max(etcd_mvcc_db_total_size_in_bytes{job=\"etcd\",etcd_cluster=\"etcd\"} / etcd_server_quota_backend_bytes{job=\"etcd\",etcd_cluster=\"etcd\"}) > 0.8) and on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d])) or ((max(etcd_mvcc_db_total_size_in_bytes{job=\"etcd\",etcd_cluster=\"\"} / etcd_server_quota_backend_bytes{job=\"etcd\",etcd_cluster=\"\"}) > 0.8) unless on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d]))"
        for: 10m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "A member's database has reached 80 % of its quota (2 GiB). At 100 % etcd accepts no writes."
          description: "After a single peak, the alarm clears by itself in one or two days: the leader's agent defragments a member once the space in use has stayed below 75 % of the quota for 26 hours. If the space in use grows or keeps peaking, `etcd-cluster usage` shows which prefixes take it: delete keys if they are `LIVE`, and slow their writer or shorten `compaction` if they are `OLD` revisions. Or raise `backendQuotaGiB` (8 at most) and `volumeSizeGiB` with it."
          runbook: "docs/operations.md#db-near-quota"
      - alert: EtcdNoSpace
        expr: "max(etcdcluster_no_space_maximum{cluster=\"etcd\",member=\"\"}) > 0 or (max without(etcd_cluster) (max(etcd_mvcc_db_total_size_in_bytes{job=\"etcd\",etcd_cluster=\"etcd\"} / etcd_server_quota_backend_bytes{job=\"etcd\",etcd_cluster=\"etcd\"}) >= 1 or (max(etcd_mvcc_db_total_size_in_bytes{job=\"etcd\",etcd_cluster=\"etcd\"} / etcd_server_quota_backend_bytes{job=\"etcd\",etcd_cluster=\"etcd\"}) > 0.9 and sum(rate(grpc_server_handled_total{job=\"etcd\",etcd_cluster=\"etcd\",grpc_code=\"ResourceExhausted\"}[5m])) > 0)) and on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d])) or ((max(etcd_mvcc_db_total_size_in_bytes{job=\"etcd\",etcd_cluster=\"\"} / etcd_server_quota_backend_bytes{job=\"etcd\",etcd_cluster=\"\"}) >= 1 or (max(etcd_mvcc_db_total_size_in_bytes{job=\"etcd\",etcd_cluster=\"\"} / etcd_server_quota_backend_bytes{job=\"etcd\",etcd_cluster=\"\"}) > 0.9 and sum(rate(grpc_server_handled_total{job=\"etcd\",etcd_cluster=\"\",grpc_code=\"ResourceExhausted\"}[5m])) > 0)) unless on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d]))"
        for: 10m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "etcd has raised its NOSPACE alarm and accepts no writes. Compacting and defragmenting did not help."
          description: "The leader's agent checks every five seconds: it compacts, defragments, and disarms the alarm as soon as every member that answers has room; `etcd-cluster status` says why the alarm stays. If live data fills the quota, find the largest prefixes with `etcd-cluster usage` and delete keys (`etcd-cluster etcdctl -- del --prefix <prefix>`), or raise `backendQuotaGiB` (8 at most, and a third of `volumeSizeGiB` at most) and run `pulumi up`."
          runbook: "docs/operations.md#no-space"
      - alert: EtcdFsyncSlow
        expr: "(max without(etcd_cluster) (max(histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=\"etcd\",etcd_cluster=\"etcd\"}[5m]))) > 0.01) and on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d])) or ((max(histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=\"etcd\",etcd_cluster=\"\"}[5m]))) > 0.01) unless on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d]))"
        for: 10m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "The slowest member's disk takes too long to sync the write-ahead log. Every write waits for it, and the leader may lose leadership."
          description: "Compare the members on the dashboard. If one is slow, replace its volume (docs/runbooks/members.md#replace-a-members-volume). If all are, raise `volumeIops`, or use an instance type that is not burstable."
          runbook: "docs/operations.md#fsync-slow"
      - alert: EtcdCommitSlow
        expr: "(max without(etcd_cluster) (max(histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{job=\"etcd\",etcd_cluster=\"etcd\"}[5m]))) > 0.025) and on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d])) or ((max(histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{job=\"etcd\",etcd_cluster=\"\"}[5m]))) > 0.025) unless on() present_over_time(up{job=\"etcd\",etcd_cluster=\"etcd\"}[1d]))"
        for: 10m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "The slowest member's disk takes too long to commit the database."
          description: "As for `fsync-slow`. Large values and large transactions also cause this."
          runbook: "docs/operations.md#commit-slow"
      - alert: EtcdJournalOld
        expr: "max(etcdcluster_journal_age_maximum{cluster=\"etcd\",member=\"\"}) > 61"
        for: 5m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "Writes no longer reach the bucket. If all volumes were lost now, every write since the newest backup could be lost."
          description: "`etcd-cluster status` names the leader, and `etcd-cluster logs <leader>` says why: usually access to the bucket, the role or the key. etcd is not affected, and the leader uploads what is missing as soon as it can. If the log is a minute behind or has a gap, the leader takes a backup, and goes on from there. If the leader cannot keep up, check its network, and find the client that writes most with `etcd-cluster usage`."
          runbook: "docs/operations.md#journal-old"
      - alert: EtcdBackupOld
        expr: "max(etcdcluster_backup_age_maximum{cluster=\"etcd\",member=\"\"}) > 15300"
        for: 5m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "The newest backup is too old. If all volumes were lost now, later writes could be recovered only from the log archive, if that is on and complete."
          description: "`etcd-cluster status` names the leader, and `etcd-cluster logs <leader>` shows what failed: usually access to the bucket, the role or the key. Until it is fixed, save a snapshot yourself: `etcd-cluster etcdctl -- snapshot save <file>`."
          runbook: "docs/operations.md#backup-old"
      - alert: EtcdCopyBehind
        expr: "max(etcdcluster_copy_lag_maximum{cluster=\"etcd\",member=\"\"}) > 1800"
        for: 5m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "A backup has not reached a copy in another region or account. If the cluster's own region or account were lost now, recent writes could be lost with it. So that the copy keeps what it has, the members let no further backups or log expire, and the cluster's bucket grows."
          description: "`etcd-cluster status` shows the age of the copy's newest backup. Check that the bucket still has its replication rules, and that the role `<cluster>-backup-copy-<region>` may use all buckets and keys; `pulumi up --refresh` restores what was changed by hand. S3 does not retry a failed object, and does not copy older ones to a new copy, so run `etcd-cluster backup create` next; expiry resumes with each member's next restore drill. If you give the copy up, remove its setting instead. An object that S3 failed to copy does not expire either, so finish with docs/runbooks/diagnose.md#copy-the-objects-whose-replication-failed."
          runbook: "docs/operations.md#copy-behind"
      - alert: EtcdDrillFailed
        expr: "min(etcdcluster_drill_ok_minimum{cluster=\"etcd\",member=\"\"}) < 1"
        for: 2m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "The newest backup, or the log after it, failed its restore drill. Or the backup is unproven: it was uploaded, but the check of its database pages could not finish. Or a member's data differs from the majority's backup."
          description: "`etcd-cluster status` shows the backup that failed, and the newest good one. Run `etcd-cluster backup create`: the drill is repeated after an hour if there is a newer backup. If that fails too, save a snapshot by hand and compare the members (`etcd-cluster verify`)."
          runbook: "docs/operations.md#drill-failed"
      - alert: EtcdDrillOld
        expr: "max(etcdcluster_drill_age_maximum{cluster=\"etcd\",member=\"\"}) > 176400"
        for: 15m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "No backup has passed a restore drill for too long, so it is not known whether a usable one exists."
          description: "`etcd-cluster logs <follower>`: every follower runs drills, and logs why one did not run (no room on the volume, no access to the bucket, no backup)."
          runbook: "docs/operations.md#drill-old"
      - alert: EtcdCertificateEnding
        expr: "min(etcdcluster_certificate_days_left_minimum{cluster=\"etcd\",member=\"\"}) < 30"
        for: 15m
        labels:
          severity: warning
          cluster: "etcd"
        annotations:
          summary: "A member's or a client's certificate expires soon. Once it has expired, its owner cannot connect. A client's certificate that has been replaced raises this alarm twice, for up to a day: nothing is wrong if the client has the new one."
          description: "`etcd-cluster status` names the certificate. `pulumi up` renews every certificate that expires within `certificateRenewalDays`, without restarting etcd; then give the clients their new ones. If an authority's certificate is the one expiring, follow docs/runbooks/certificates.md#rotate-a-certificate-authority."
          runbook: "docs/operations.md#certificate-ending"
      - alert: EtcdAgentsSilent
        expr: "absent(etcdcluster_unknown_maximum{cluster=\"etcd\",member=\"\"}) and on() present_over_time(etcdcluster_unknown_maximum{cluster=\"etcd\",member=\"\"}[1d])"
        for: 5m
        labels:
          severity: critical
          cluster: "etcd"
        annotations:
          summary: "The agents' metrics have stopped, so no alert watches the backups and the data."
          description: "If `etcd-cluster status` shows healthy members, check the CloudWatch exporter."
          runbook: "docs/operations.md#member-down"
