# One scenario in which each alert fires. A healthy cluster is tested with real scrapes, in tests/tests/commands/http/.
rule_files: [alerts.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'up{job="tabularaft",instance="n1"}', values: 1x5 0x60}
    alert_rule_test:
      - alertname: TabularaftNodeDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "n1 does not answer its scrapes."
              runbook_url: docs/guide/alerts.md#tabularaftnodedown
  - interval: 10s
    input_series:
      - {series: 'tabularaft_quorum_reachable{job="tabularaft",instance="n1"}', values: 1x5 0x60}
    alert_rule_test:
      - alertname: TabularaftNoQuorum
        eval_time: 90s
        exp_alerts:
          - exp_labels: {severity: critical, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "n1 has no leader with a quorum."
              runbook_url: docs/guide/alerts.md#tabularaftnoquorum
  - interval: 10s
    input_series:
      - {series: 'tabularaft_failures_tolerated{job="tabularaft",instance="n1"}', values: 1x5 0x60}
      - {series: 'tabularaft_members{job="tabularaft",instance="n1"}', values: 3x65}
    alert_rule_test:
      - alertname: TabularaftNoFailureTolerated
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "By the view of n1, the loss of one more voter stops writes."
              runbook_url: docs/guide/alerts.md#tabularaftnofailuretolerated
  - interval: 10s
    input_series:
      - {series: 'tabularaft_members{job="tabularaft",instance="n1"}', values: 3x60}
      - {series: 'tabularaft_members{job="tabularaft",instance="n2"}', values: 1x60}
    alert_rule_test:
      - alertname: TabularaftMembersDisagree
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft}
            exp_annotations:
              summary: "The nodes count different numbers of members."
              runbook_url: docs/guide/alerts.md#tabularaftmembersdisagree
  - interval: 10s
    input_series:
      - {series: 'tabularaft_raft_leader_changes_total{job="tabularaft",instance="n1"}', values: 0+1x60}
    alert_rule_test:
      - alertname: TabularaftLeaderChangesOften
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "n1 has seen more than three changes of the leader in 15 minutes."
              runbook_url: docs/guide/alerts.md#tabularaftleaderchangesoften
  - interval: 10s
    input_series:
      - {series: 'tabularaft_replication_lag_entries{job="tabularaft",instance="n1",peer="n2@b"}', values: 0+500x60}
    alert_rule_test:
      - alertname: TabularaftLagGrows
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1, peer: n2@b}
            exp_annotations:
              summary: "n2@b falls further behind its leader."
              runbook_url: docs/guide/alerts.md#tabularaftlaggrows
  - interval: 10s
    input_series:
      - {series: 'tabularaft_log_sync_duration_seconds_bucket{job="tabularaft",instance="n1",le="0.0512"}', values: 0+50x60}
      - {series: 'tabularaft_log_sync_duration_seconds_bucket{job="tabularaft",instance="n1",le="0.1024"}', values: 0+100x60}
      - {series: 'tabularaft_log_sync_duration_seconds_bucket{job="tabularaft",instance="n1",le="+Inf"}', values: 0+100x60}
    alert_rule_test:
      - alertname: TabularaftSlowFsync
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "The p99 of the log's fsync on n1 is above 50 ms."
              runbook_url: docs/guide/alerts.md#tabularaftslowfsync
  - interval: 10s
    input_series:
      - {series: 'tabularaft_disk_failed{job="tabularaft",instance="n1"}', values: 0x60}
      - {series: 'tabularaft_fsync_pending_seconds{job="tabularaft",instance="n1"}', values: 0x5 10+10x10}
    alert_rule_test:
      - alertname: TabularaftDiskFailed
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "The disk of n1 has failed or hangs."
              runbook_url: docs/guide/alerts.md#tabularaftdiskfailed
  - interval: 10s
    input_series:
      - {series: 'tabularaft_disk_free_bytes{job="tabularaft",instance="n1"}', values: 1000000000-1000000x120}
    alert_rule_test:
      - alertname: TabularaftDiskFillsUp
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "At the present rate the volume of n1 is full within four hours."
              runbook_url: docs/guide/alerts.md#tabularaftdiskfillsup
  - interval: 10s
    input_series:
      - {series: 'tabularaft_write_queue_bytes{job="tabularaft",instance="n1"}', values: 90x60}
      - {series: 'tabularaft_write_queue_limit_bytes{job="tabularaft",instance="n1"}', values: 100x60}
    alert_rule_test:
      - alertname: TabularaftWriteQueueFull
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "The write queue of n1 is more than 80 % full."
              runbook_url: docs/guide/alerts.md#tabularaftwritequeuefull
  - interval: 10s
    input_series:
      - {series: 'tabularaft_table_limit_ratio{job="tabularaft",instance="n1",table="user"}', values: 0.95x60}
    alert_rule_test:
      - alertname: TabularaftTableNearLimit
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1, table: user}
            exp_annotations:
              summary: "Table user has reached 90 % of its limit."
              runbook_url: docs/guide/alerts.md#tabularafttablenearlimit
  - interval: 10s
    input_series:
      - {series: 'tabularaft_oldest_view_seconds{job="tabularaft",instance="n1"}', values: 1700+10x60}
    alert_rule_test:
      - alertname: TabularaftViewHeld
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "n1 has held a view for more than half an hour."
              runbook_url: docs/guide/alerts.md#tabularaftviewheld
  - interval: 10s
    input_series:
      - {series: 'tabularaft_verify_mismatches_total{job="tabularaft",instance="n1"}', values: 0x5 1x60}
    alert_rule_test:
      - alertname: TabularaftCopiesDiffer
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "A verify on n1 has found copies that differ."
              runbook_url: docs/guide/alerts.md#tabularaftcopiesdiffer
  - interval: 10s
    input_series:
      - {series: 'tabularaft_last_backup_timestamp_seconds{job="tabularaft",instance="n1"}', values: -93590x60}
    alert_rule_test:
      - alertname: TabularaftBackupOld
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft}
            exp_annotations:
              summary: "The last backup is more than 26 hours old."
              runbook_url: docs/guide/alerts.md#tabularaftbackupold
  - interval: 10s
    input_series:
      - {series: 'tabularaft_draining{job="tabularaft",instance="n1"}', values: 1x400}
    alert_rule_test:
      - alertname: TabularaftDrainedForLong
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "n1 has been drained for an hour."
              runbook_url: docs/guide/alerts.md#tabularaftdrainedforlong
  - interval: 10s
    input_series:
      - {series: 'tabularaft_quorum_reachable{job="tabularaft",instance="n1"}', values: 1x5 stale}
    alert_rule_test:
      - alertname: TabularaftClusterDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "No node of the cluster reports a quorum."
              runbook_url: docs/guide/alerts.md#tabularaftclusterdown
  - interval: 10s
    input_series:
      - {series: 'tabularaft_backup_failing{job="tabularaft",instance="n1"}', values: 1x200}
    alert_rule_test:
      - alertname: TabularaftBackupFails
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft}
            exp_annotations:
              summary: "Scheduled backups fail."
              runbook_url: docs/guide/alerts.md#tabularaftbackupfails
  - interval: 10s
    input_series:
      - {series: 'tabularaft_http_certificate_expiry_timestamp_seconds{job="tabularaft",instance="n1"}', values: 86400x200}
    alert_rule_test:
      - alertname: TabularaftCertificateExpires
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft, instance: n1}
            exp_annotations:
              summary: "The certificate of n1 ends within a week."
              runbook_url: docs/guide/alerts.md#tabularaftcertificateexpires
  - interval: 10s
    input_series:
      - {series: 'tabularaft_shard_unreachable{job="tabularaft",instance="n1",shard="b"}', values: 0 1x2 0x5 1x60}
    alert_rule_test:
      - {alertname: TabularaftShardUnreachable, eval_time: 30s, exp_alerts: []}
      - alertname: TabularaftShardUnreachable
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, job: tabularaft, shard: b}
            exp_annotations:
              summary: "Shard b does not answer with a quorum."
              runbook_url: docs/guide/alerts.md#tabularaftshardunreachable
  - interval: 10s
    input_series:
      - {series: 'tabularaft_shard_sealed_slots{job="tabularaft",instance="n1",shard="b"}', values: 0 128x2 0x5 128x60}
    alert_rule_test:
      - {alertname: TabularaftSlotsSealed, eval_time: 30s, exp_alerts: []}
      - alertname: TabularaftSlotsSealed
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, job: tabularaft, shard: b}
            exp_annotations:
              summary: "Shard b does not serve 128 sealed slots."
              runbook_url: docs/guide/alerts.md#tabularaftslotssealed
  - interval: 10s
    input_series:
      - {series: 'tabularaft_shards_move_stuck{job="tabularaft",instance="n1"}', values: 0 1x2 0x5 1x60}
    alert_rule_test:
      - {alertname: TabularaftMoveStuck, eval_time: 30s, exp_alerts: []}
      - alertname: TabularaftMoveStuck
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft}
            exp_annotations:
              summary: "A move of slots makes no progress."
              runbook_url: docs/guide/alerts.md#tabularaftmovestuck
  - interval: 10s
    input_series:
      - {series: 'tabularaft_shards_unheld_slots{job="tabularaft",instance="n1"}', values: 0 341x2 0x5 341x60}
    alert_rule_test:
      - {alertname: TabularaftSlotsWithoutHolder, eval_time: 30s, exp_alerts: []}
      - alertname: TabularaftSlotsWithoutHolder
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, job: tabularaft}
            exp_annotations:
              summary: "No shard holds 341 slots."
              runbook_url: docs/guide/alerts.md#tabularaftslotswithoutholder
  - interval: 10s
    input_series:
      - {series: 'tabularaft_shards_doubled_slots{job="tabularaft",instance="n1"}', values: 0 512x2 0x5 512x60}
    alert_rule_test:
      - {alertname: TabularaftSlotsWithTwoHolders, eval_time: 30s, exp_alerts: []}
      - alertname: TabularaftSlotsWithTwoHolders
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, job: tabularaft}
            exp_annotations:
              summary: "Several shards hold the same 512 slots."
              runbook_url: docs/guide/alerts.md#tabularaftslotswithtwoholders
  - interval: 10s
    input_series:
      - {series: 'tabularaft_shards_unreconciled{job="tabularaft",instance="n1"}', values: 0 1x2 0x5 1x60}
    alert_rule_test:
      - {alertname: TabularaftShardsUnreconciled, eval_time: 30s, exp_alerts: []}
      - alertname: TabularaftShardsUnreconciled
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, job: tabularaft}
            exp_annotations:
              summary: "The home or a shard waits for a reconciliation."
              runbook_url: docs/guide/alerts.md#tabularaftshardsunreconciled
  - interval: 10s
    input_series:
      - {series: 'tabularaft_shards_watched{job="tabularaft",instance="n1"}', values: 0x80}
      - {series: 'tabularaft_shards_watched{job="tabularaft",instance="n2"}', values: 1x20 0x60}
    alert_rule_test:
      - {alertname: TabularaftShardsNotWatched, eval_time: 3m, exp_alerts: []}
      - alertname: TabularaftShardsNotWatched
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: tabularaft}
            exp_annotations:
              summary: "No node of the home cluster checks the shards."
              runbook_url: docs/guide/alerts.md#tabularaftshardsnotwatched
