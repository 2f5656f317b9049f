# Alert rules for Prometheus. They expect one job for each cluster, and those that name it expect it to be called tabularaft.
# alerts.test.yaml has a scenario for each: `promtool test rules alerts.test.yaml`.
# Each link to a runbook is a path from the root of the repository. docs/guide/deployment.md shows how to turn the paths into
# the addresses of your own copy of the manual.
groups:
  - name: tabularaft
    rules:
      - alert: TabularaftNodeDown
        expr: up{job="tabularaft"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer its scrapes."
          runbook_url: docs/guide/alerts.md#tabularaftnodedown
      - alert: TabularaftNoQuorum
        expr: tabularaft_quorum_reachable == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no leader with a quorum."
          runbook_url: docs/guide/alerts.md#tabularaftnoquorum
      - alert: TabularaftNoFailureTolerated
        expr: tabularaft_failures_tolerated == 0 and tabularaft_members > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "By the view of {{ $labels.instance }}, the loss of one more voter stops writes."
          runbook_url: docs/guide/alerts.md#tabularaftnofailuretolerated
      - alert: TabularaftMembersDisagree
        expr: max by (job) (tabularaft_members) != min by (job) (tabularaft_members)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The nodes count different numbers of members."
          runbook_url: docs/guide/alerts.md#tabularaftmembersdisagree
      - alert: TabularaftLeaderChangesOften
        expr: increase(tabularaft_raft_leader_changes_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen more than three changes of the leader in 15 minutes."
          runbook_url: docs/guide/alerts.md#tabularaftleaderchangesoften
      - alert: TabularaftLagGrows
        expr: tabularaft_replication_lag_entries > 1000 and deriv(tabularaft_replication_lag_entries[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} falls further behind its leader."
          runbook_url: docs/guide/alerts.md#tabularaftlaggrows
      - alert: TabularaftSlowFsync
        expr: histogram_quantile(0.99, rate(tabularaft_log_sync_duration_seconds_bucket[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p99 of the log's fsync on {{ $labels.instance }} is above 50 ms."
          runbook_url: docs/guide/alerts.md#tabularaftslowfsync
      - alert: TabularaftDiskFailed
        expr: tabularaft_disk_failed == 1 or tabularaft_fsync_pending_seconds > 5
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} has failed or hangs."
          runbook_url: docs/guide/alerts.md#tabularaftdiskfailed
      - alert: TabularaftDiskFillsUp
        expr: predict_linear(tabularaft_disk_free_bytes[1h], 4 * 3600) < 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "At the present rate the volume of {{ $labels.instance }} is full within four hours."
          runbook_url: docs/guide/alerts.md#tabularaftdiskfillsup
      - alert: TabularaftWriteQueueFull
        expr: tabularaft_write_queue_bytes / tabularaft_write_queue_limit_bytes > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The write queue of {{ $labels.instance }} is more than 80 % full."
          runbook_url: docs/guide/alerts.md#tabularaftwritequeuefull
      - alert: TabularaftTableNearLimit
        expr: tabularaft_table_limit_ratio > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Table {{ $labels.table }} has reached 90 % of its limit."
          runbook_url: docs/guide/alerts.md#tabularafttablenearlimit
      - alert: TabularaftViewHeld
        expr: tabularaft_oldest_view_seconds > 1800
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has held a view for more than half an hour."
          runbook_url: docs/guide/alerts.md#tabularaftviewheld
      - alert: TabularaftCopiesDiffer
        expr: increase(tabularaft_verify_mismatches_total[1d]) > 0
        labels: {severity: critical}
        annotations:
          summary: "A verify on {{ $labels.instance }} has found copies that differ."
          runbook_url: docs/guide/alerts.md#tabularaftcopiesdiffer
      - alert: TabularaftBackupOld
        expr: time() - max by (job) (max_over_time(tabularaft_last_backup_timestamp_seconds[7d])) > 26 * 3600
        labels: {severity: warning}
        annotations:
          summary: "The last backup is more than 26 hours old."
          runbook_url: docs/guide/alerts.md#tabularaftbackupold
      - alert: TabularaftDrainedForLong
        expr: tabularaft_draining == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been drained for an hour."
          runbook_url: docs/guide/alerts.md#tabularaftdrainedforlong
      - alert: TabularaftClusterDown
        expr: absent(tabularaft_quorum_reachable{job="tabularaft"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of the cluster reports a quorum."
          runbook_url: docs/guide/alerts.md#tabularaftclusterdown
      - alert: TabularaftBackupFails
        expr: max by (job) (tabularaft_backup_failing) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Scheduled backups fail."
          runbook_url: docs/guide/alerts.md#tabularaftbackupfails
      - alert: TabularaftCertificateExpires
        expr: tabularaft_http_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} ends within a week."
          runbook_url: docs/guide/alerts.md#tabularaftcertificateexpires
      - alert: TabularaftShardUnreachable
        expr: max by (job, shard) (tabularaft_shard_unreachable) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} does not answer with a quorum."
          runbook_url: docs/guide/alerts.md#tabularaftshardunreachable
      - alert: TabularaftSlotsSealed
        expr: max by (job, shard) (tabularaft_shard_sealed_slots) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} does not serve {{ $value }} sealed slots."
          runbook_url: docs/guide/alerts.md#tabularaftslotssealed
      - alert: TabularaftMoveStuck
        expr: max by (job) (tabularaft_shards_move_stuck) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A move of slots makes no progress."
          runbook_url: docs/guide/alerts.md#tabularaftmovestuck
      - alert: TabularaftSlotsWithoutHolder
        expr: max by (job) (tabularaft_shards_unheld_slots) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No shard holds {{ $value }} slots."
          runbook_url: docs/guide/alerts.md#tabularaftslotswithoutholder
      - alert: TabularaftSlotsWithTwoHolders
        expr: max by (job) (tabularaft_shards_doubled_slots) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Several shards hold the same {{ $value }} slots."
          runbook_url: docs/guide/alerts.md#tabularaftslotswithtwoholders
      - alert: TabularaftShardsUnreconciled
        expr: max by (job) (tabularaft_shards_unreconciled) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The home or a shard waits for a reconciliation."
          runbook_url: docs/guide/alerts.md#tabularaftshardsunreconciled
      - alert: TabularaftShardsNotWatched
        expr: max by (job) (tabularaft_shards_watched) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "No node of the home cluster checks the shards."
          runbook_url: docs/guide/alerts.md#tabularaftshardsnotwatched
