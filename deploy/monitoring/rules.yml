# Written by deploy/monitoring/generate: change that.
groups:
  - name: quorate
    rules:
      - alert: QuorateNoMajority
        expr: |-
          (max by (job) (quorate_has_leader{job=~".*quorate.*"}) or 0 * max by (job) (up{job=~".*quorate.*"})) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader: nothing is written"
          description: "Start the members that are down, or repair the network. If a majority is lost permanently, run quorate recover --data-dir DIR. `quorate doctor` shows the state of the cluster."
      - alert: QuorateMemberCutOff
        expr: |-
          quorate_has_leader{job=~".*quorate.*"} == 0 and on (job) (max by (job) (quorate_has_leader{job=~".*quorate.*"}) or 0 * max by (job) (up{job=~".*quorate.*"})) == 1
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach the leader"
          description: "Repair the network or the certificates between the members. `quorate doctor` shows the state of the cluster."
      - alert: QuorateNotScraped
        expr: |-
          absent(up{job=~".*quorate.*"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no Quorate member as a target"
          description: "All targets are gone, or their job name does not match the selector of these rules. `quorate doctor` shows the state of the cluster."
      - alert: QuorateMemberDown
        expr: |-
          up{job=~".*quorate.*"} == 0 or (max by (job) (quorate_voters_reached{job=~".*quorate.*"}) < max by (job) (quorate_voters{job=~".*quorate.*"}) unless on (job) up{job=~".*quorate.*"} == 0)
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "a member of {{ $labels.job }} is down {{ $labels.instance }}"
          description: "Start it. If its machine or disk is gone: quorate member replace NAME. `quorate doctor` shows the state of the cluster."
      - alert: QuorateEvenVoters
        expr: |-
          max by (job) (quorate_voters{job=~".*quorate.*"}) % 2 == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has an even number of voters"
          description: "Add one, or remove one. `quorate doctor` shows the state of the cluster."
      - alert: QuorateAlarm
        expr: |-
          max by (job, type) (quorate_alarm{job=~".*quorate.*"}) == 1
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} refuses writes: {{ $labels.type }}"
          description: "Remove the cause, then: quorate alarm disarm. `quorate doctor` shows the state of the cluster."
      - alert: QuorateDiverged
        expr: |-
          quorate_replicas_quarantined{job=~".*quorate.*"} + quorate_replicas_differing{job=~".*quorate.*"} > 0
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a replica whose state differs from another"
          description: "quorate doctor names the space and the next step. `quorate doctor` shows the state of the cluster."
      - alert: QuorateSpaceDown
        expr: |-
          max by (job) (quorate_spaces_without_majority{job=~".*quorate.*"} and quorate_has_leader{job=~".*quorate.*"} == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has spaces without a majority of their replicas"
          description: "quorate doctor names them. `quorate doctor` shows the state of the cluster."
      - alert: QuorateSpaceAlarm
        expr: |-
          max by (job) (quorate_spaces_alarmed{job=~".*quorate.*"}) > 0
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has spaces that refuse writes"
          description: "quorate doctor names them. `quorate doctor` shows the state of the cluster."
      - alert: QuorateVersionsMixed
        expr: |-
          max by (job) (quorate_versions_mixed_seconds{job=~".*quorate.*"}) > 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has run several versions for a day"
          description: "Upgrade the remaining members; before each one, run quorate upgrade check. `quorate doctor` shows the state of the cluster."
      - alert: QuorateBackupOld
        expr: |-
          max by (job) (quorate_backup_age_seconds{job=~".*quorate.*"}) > 26 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "no backup of {{ $labels.job }} was saved for 26 hours"
          description: "Keep this running: quorate snapshot save --to FOLDER --every 1h --keep 24. `quorate doctor` shows the state of the cluster."
      - alert: QuorateCertificateEndsSoon
        expr: |-
          quorate_certificate_remaining_seconds{job=~".*quorate.*"} >= 0 < 21 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.flag }} of {{ $labels.instance }} expires within 21 days, or cannot be read"
          description: "Replace the files with renewed ones; no restart is needed. `quorate doctor` shows the state of the cluster."
      - alert: QuorateCertificateEnded
        expr: |-
          quorate_certificate_remaining_seconds{job=~".*quorate.*"} < 0
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.flag }} of {{ $labels.instance }} has expired"
          description: "Replace the files with renewed ones; no restart is needed. `quorate doctor` shows the state of the cluster."
      - alert: QuorateConnectionsNearLimit
        expr: |-
          quorate_etcd_connections{job=~".*quorate.*"} / quorate_connections_max{job=~".*quorate.*"} >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near its connection limit"
          description: "Raise its limit of open files, or spread the clients. `quorate doctor` shows the state of the cluster."
      - alert: QuorateMemberBehind
        expr: |-
          quorate_lag_seconds{job=~".*quorate.*"} >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is behind"
          description: "It needs a faster disk or network, more --memory, or less load. `quorate doctor` shows the state of the cluster."
      - alert: QuorateStandbyBehind
        expr: |-
          quorate_standby_staleness_seconds{job=~".*quorate.*"} >= 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "standby {{ $labels.instance }} is behind"
          description: "A promotion would lose the newer writes. quorate standby status names the spaces. Check the link between the sites. `quorate doctor` shows the state of the cluster."
      - alert: QuorateStandbyIncomplete
        expr: |-
          quorate_standby_spaces_unconfirmed{job=~".*quorate.*"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "standby {{ $labels.instance }} lacks spaces, or does not know how old they are"
          description: "quorate standby status names them. `quorate doctor` shows the state of the cluster."
      - alert: QuorateLeaderUnsteady
        expr: |-
          max by (job) (increase(etcd_server_leader_changes_seen_total{job=~".*quorate.*"}[15m])) > 8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the leader of {{ $labels.job }} keeps changing"
          description: "Look for stalls of disk, network or processor, or raise --election-timeout. `quorate doctor` shows the state of the cluster."
      - alert: QuorateClocksApart
        expr: |-
          max by (job) (quorate_clock_behind_seconds{job=~".*quorate.*"}) >= 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the clocks of {{ $labels.job }} are out of sync"
          description: "On each machine: timedatectl set-ntp true. `quorate doctor` shows the state of the cluster."
      - alert: QuorateThreadAtLimit
        expr: |-
          rate(quorate_reactor_busy_seconds_total{job=~".*quorate.*"}[5m]) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "thread {{ $labels.reactor }} of {{ $labels.instance }} is at its CPU limit"
          description: "See Cores in docs/guide/operate.md. `quorate doctor` shows the state of the cluster."
      - alert: QuorateMemoryLow
        expr: |-
          quorate_memory_used_bytes{job=~".*quorate.*"} >= 0.9 * quorate_memory_threshold_bytes{job=~".*quorate.*"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is low on memory"
          description: "Raise the memory limit, or delete data. quorate doctor names the largest spaces. `quorate doctor` shows the state of the cluster."
      - alert: QuorateMemoryFull
        expr: |-
          quorate_memory_full{job=~".*quorate.*"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no memory left for more data"
          description: "Raise the memory limit, or delete data. quorate doctor names the largest spaces. `quorate doctor` shows the state of the cluster."
      - alert: QuorateTransactionInDoubt
        expr: |-
          max by (job) (quorate_transactions_oldest_in_doubt_seconds{job=~".*quorate.*"}) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a database holds the locks of an old transaction of {{ $labels.job }}"
          description: "See docs/guide/transactions.md, and: quorate dtx ls. `quorate doctor` shows the state of the cluster."
      - alert: QuorateDriversFailing
        expr: |-
          quorate_transactions_drivers_failing{job=~".*quorate.*"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot resolve abandoned transactions"
          description: "Install quorate-drivers beside quorate, and read the member's log. `quorate doctor` shows the state of the cluster."
      - alert: QuorateDatabaseProblem
        expr: |-
          max by (job) (quorate_transactions_database_problems{job=~".*quorate.*"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "recovery of {{ $labels.job }} cannot resolve the branches in a database"
          description: "Fix the database, or correct the --databases file. `quorate doctor` shows the state of the cluster."
      - alert: QuorateNeverCompacted
        expr: |-
          max by (job) (quorate_revision{job=~".*quorate.*"} >= 100000 and quorate_compact_revision{job=~".*quorate.*"} <= 0 and quorate_auto_compaction{job=~".*quorate.*"} == 0 and quorate_keyspace_bytes{job=~".*quorate.*"} > quorate_keyspace_in_use_bytes{job=~".*quorate.*"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} keeps every revision"
          description: "Start every member with --auto-compaction-retention 1h. `quorate doctor` shows the state of the cluster."
      - alert: QuorateQuotaNear
        expr: |-
          max by (job) (quorate_keyspace_bytes{job=~".*quorate.*"} / etcd_server_quota_backend_bytes{job=~".*quorate.*"}) >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} is near its quota"
          description: "Compact, delete keys, or raise --quota-backend-bytes. `quorate doctor` shows the state of the cluster."
      - alert: QuorateSpaceQuotaNear
        expr: |-
          max by (job, space) (quorate_space_quota_used_ratio{job=~".*quorate.*"}) >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "space {{ $labels.space }} of {{ $labels.job }} is near its quota"
          description: "Compact the space, delete data, or run quorate space update --quota SIZE NAME. `quorate doctor` shows the state of the cluster."
      - alert: QuorateLittleRoom
        expr: |-
          quorate_disk_free_bytes{job=~".*quorate.*"} < 512 * 2^20 + 2 * quorate_keyspace_bytes{job=~".*quorate.*"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is low on disk space"
          description: "Delete other files on that disk or enlarge it; no restart is needed. `quorate doctor` shows the state of the cluster."
      - alert: QuorateDiskFull
        expr: |-
          quorate_disk_full{job=~".*quorate.*"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} is full"
          description: "Delete other files on that disk or enlarge it; no restart is needed. `quorate doctor` shows the state of the cluster."
      - alert: QuorateSlowDisk
        expr: |-
          rate(etcd_disk_wal_fsync_duration_seconds_sum{job=~".*quorate.*"}[5m]) / rate(etcd_disk_wal_fsync_duration_seconds_count{job=~".*quorate.*"}[5m]) >= 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is slow"
          description: "Give it a faster disk of its own. `quorate doctor` shows the state of the cluster."
      - alert: QuorateDiskHangs
        expr: |-
          quorate_disk_sync_waiting_seconds{job=~".*quorate.*"} >= 5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} hangs"
          description: "Check the kernel log on its machine. If the disk is failing: quorate member replace NAME. `quorate doctor` shows the state of the cluster."
      - alert: QuorateMemberDegraded
        expr: |-
          quorate_degraded{job=~".*quorate.*"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is degraded: its disk hangs or is full"
          description: "quorate doctor names the cause. The member returns automatically once its disk works. `quorate doctor` shows the state of the cluster."
      - alert: QuorateOldSiteUnfenced
        expr: |-
          quorate_old_site_unfenced{job=~".*quorate.*"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports that two sites run after a promotion"
          description: "Stop the old site's nodes, because both sites grant the same locks. `quorate doctor` shows the state of the cluster."
      - alert: QuorateJournalDrops
        expr: |-
          increase(quorate_journal_dropped_total{job=~".*quorate.*"}[5m]) > 0
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "the change journal of {{ $labels.instance }} drops records"
          description: "quorate doctor names the cause, and quorate history shows any gap. `quorate doctor` shows the state of the cluster."
      - alert: QuorateDiskErrors
        expr: |-
          increase(quorate_keyspace_failures_total{job=~".*quorate.*"}[5m]) > 0
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "reads or writes fail on the disk of {{ $labels.instance }}"
          description: "The member's log has the details. `quorate doctor` shows the state of the cluster."
