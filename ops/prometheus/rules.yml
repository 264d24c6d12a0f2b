# Recording rules and alerts for a hutch cluster. Each alert links to its runbook in docs/runbooks.md.
#
#   scrape_configs:
#     - job_name: hutch
#       static_configs: [{ targets: ["127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"] }]
#     - job_name: hutch-sidecar # the addresses of --metrics-listen
#       static_configs: [{ targets: ["10.0.1.1:7201"] }]
groups:
  - name: hutch-recording
    rules:
      - record: hutch:kv_seconds:p99
        expr: histogram_quantile(0.99, sum by (job, operation, le) (rate(hutch_http_kv_seconds_bucket{outcome="ok"}[5m])))
      - record: hutch:kv_operations:rate5m
        expr: sum by (job, operation, outcome) (rate(hutch_http_kv_seconds_count[5m]))
      - record: hutch:kv_failed:ratio5m
        expr: sum by (job) (rate(hutch_http_kv_seconds_count{outcome="failed"}[5m])) / sum by (job) (rate(hutch_http_kv_seconds_count[5m]))
      - record: hutch:wal_sync_seconds:p99
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(hutch_store_wal_sync_seconds_bucket[5m])))
      - record: hutch:event_loop_lag_seconds:p99
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(hutch_event_loop_lag_seconds_bucket[5m])))
      # A backup is reported to a few nodes only, and the others show 0.
      - record: hutch:backup_last_success_timestamp_seconds:max
        expr: max by (job) (hutch_backup_last_success_timestamp_seconds)

  - name: hutch-alerts
    rules:
      - alert: HutchNodeDown
        expr: max by (job) (hutch_members{liveness="down"}) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} node(s) of {{ $labels.job }} are down"
          description: The other replicas keep serving reads and writes, and store hints for the node during hint-window.
          runbook_url: docs/runbooks.md#node-down
      - alert: HutchNodeUnreachable
        expr: up{job=~".*hutch.*", job!~".*sidecar.*"} == 0 or up == 0 and on (job, instance) max_over_time(hutch_build_info[1d])
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          description: Prometheus cannot scrape the node. If the other nodes see it as up, check access to its client port.
          runbook_url: docs/runbooks.md#node-down
      - alert: HutchNodeSyncing
        expr: hutch_syncing == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has been syncing for half an hour"
          description: The node is still fetching the writes that it missed, and does not serve reads from its own data.
          runbook_url: docs/runbooks.md#node-syncing
      - alert: HutchHintsGrowing
        expr: hutch_hints_oldest_age_seconds > 3600 and on (job, instance) sum by (job, instance) (hutch_hints_held) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} holds hints that are {{ $value | humanizeDuration }} old"
          description: Hints are dropped after hint-ttl. Only anti-entropy then delivers these writes to the replica.
          runbook_url: docs/runbooks.md#hints-growing
      - alert: HutchHintsDropped
        expr: increase(hutch_hints_dropped_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} dropped hints that were too old"
          description: The target replicas lack these writes until anti-entropy repairs them.
          runbook_url: docs/runbooks.md#hints-growing
      - alert: HutchRepairBehind
        expr: hutch_anti_entropy_last_round_age_seconds > 21600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has completed no round of anti-entropy for {{ $value | humanizeDuration }}"
          description: A round should take repair-interval (one hour by default). Replicas that have missed writes may stay stale meanwhile.
          runbook_url: docs/runbooks.md#repair-behind
      # Partitions count as done only after all shipping, so bytes are progress too. Retries alone stay below 16 MiB.
      - alert: HutchHandoverStuck
        expr: hutch_handover_partitions > hutch_handover_partitions_done and delta(hutch_handover_partitions_done[30m]) == 0 unless on (job) sum by (job) (increase(hutch_handover_sent_bytes_total[30m])) > 16 * 1024 * 1024
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is making no progress with its partition handover"
          description: The layout change is stuck, usually because a node is down.
          runbook_url: docs/runbooks.md#handover-stuck
      - alert: HutchDiskNearlyFull
        expr: hutch_store_disk_free_bytes / hutch_store_disk_size_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk space left"
          description: Below disk-reserve (5 % by default) of free space, writes get HTTP 507.
          runbook_url: docs/runbooks.md#disk-nearly-full
      - alert: HutchBucketNearlyFull
        expr: avg by (job, bucket) (hutch_bucket_quota_used_ratio) >= 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Bucket {{ $labels.bucket }} has reached {{ $value | humanizePercentage }} of its quota"
          description: Above the quota, writes get HTTP 507. Reads and deletes continue.
          runbook_url: docs/runbooks.md#bucket-nearly-full
      - alert: HutchDiskFull
        expr: increase(hutch_http_problems_total{code="disk-full"}[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes because its disk is full"
          description: Reads continue. Writes resume automatically once there is free disk space.
          runbook_url: docs/runbooks.md#disk-nearly-full
      - alert: HutchStorageFailed
        expr: hutch_store_failed == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has a storage failure"
          description: The node exits. The other replicas still have its data.
          runbook_url: docs/runbooks.md#sync-stuck
      - alert: HutchSyncStuck
        expr: hutch:wal_sync_seconds:p99 > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The p99 fsync latency of {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: Every write waits for an fsync. The node exits when one takes longer than sync-stuck.
          runbook_url: docs/runbooks.md#sync-stuck
      - alert: HutchDataDamaged
        expr: hutch_store_lost_ranges > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has corrupt data that is not repaired yet"
          description: Fetching the data from the other replicas is taking too long. Check that they are up.
          runbook_url: docs/runbooks.md#data-damaged
      # A record stays in quarantine for 30 days, so the alert is about new ones.
      - alert: HutchCollectionHeldUp
        expr: max by (job, member) (hutch_collection_held_up_seconds) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ or $labels.member \"A layout change\" }} has held up the collection of tombstones for {{ $value | humanizeDuration }}"
          description: No data is at risk, but deleted and expired keys keep their disk space on all nodes.
          runbook_url: docs/runbooks.md#collection-held-up
      - alert: HutchValuesQuarantined
        expr: hutch_suspects_held > min_over_time(hutch_suspects_held[6h]) or increase(hutch_suspect_discarded_total[6h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has quarantined or discarded old values"
          description: Reads do not return them. They may be deleted keys or acknowledged writes, so review the quarantine.
          runbook_url: docs/runbooks.md#quarantined-values
      - alert: HutchSlow
        expr: hutch:kv_seconds:p99 > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 latency of {{ $labels.operation }} is {{ $value | humanizeDuration }}"
          description: The log event slow_request shows what each slow request waited for.
          runbook_url: docs/runbooks.md#slow-requests
      # A node stands aside for 15 s at a time, and only while writes reach it: half of the time is enough.
      - alert: HutchNodeSlow
        expr: avg_over_time(hutch_standing_aside[5m]) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is much slower than the other nodes"
          description: Other nodes coordinate its writes and lead its strong keys. Its own clients still wait for it.
          runbook_url: docs/runbooks.md#slow-node
      - alert: HutchFailing
        expr: hutch:kv_failed:ratio5m > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the operations of {{ $labels.job }} fail"
          description: Break down hutch_http_problems_total by code to find the cause.
          runbook_url: docs/runbooks.md#failing-requests
      - alert: HutchOverloaded
        expr: rate(hutch_store_refused_writes_total[5m]) > 0 or rate(hutch_http_problems_total{code="overloaded"}[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses requests because it cannot keep up"
          description: Admission control is shedding load, compaction is behind, or memory is short.
          runbook_url: docs/runbooks.md#overloaded
      - alert: HutchEventLoopBlocked
        expr: hutch:event_loop_lag_seconds:p99 > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} lags by {{ $value | humanizeDuration }}"
          description: The process gets too little CPU time.
          runbook_url: docs/runbooks.md#overloaded
      - alert: HutchClockSkew
        expr: hutch_clock_skew_seconds != 0
        labels: { severity: critical }
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: A negative offset is a clock that is behind. The node is out of service if a majority contradicts it. Check NTP.
          runbook_url: docs/runbooks.md#clock-skew
      - alert: HutchCertificateExpires
        expr: hutch_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400 or hutch_peer_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Replace the certificate and send SIGHUP to the node.
          runbook_url: docs/runbooks.md#certificate-expires
      - alert: HutchAuthorityExpires
        expr: hutch_peer_authority_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The certificate authority of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Renew the authority, give it to all nodes and clients, and then renew the certificates.
          runbook_url: docs/runbooks.md#certificate-expires
      - alert: HutchLinkDown
        expr: hutch_link_up == 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not reached {{ $labels.link }} for an hour"
          description: Bucket {{ $labels.bucket }} is not replicated to that cluster, and its tombstones are not garbage-collected.
          runbook_url: docs/runbooks.md#link-down
      - alert: HutchLinkIncomplete
        expr: hutch_link_refused_keys > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.link }} refuses keys of bucket {{ $labels.bucket }}"
          description: These keys exist in this cluster only. `hutch links` at {{ $labels.instance }} names one.
          runbook_url: docs/runbooks.md#link-incomplete
      - alert: HutchPeersRefused
        expr: increase(hutch_peer_links_unauthenticated_total[5m]) > 10 or increase(hutch_peer_handshakes_refused_total[5m]) > 10 or increase(hutch_peer_server_refused_links_total[5m]) > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} rejects connections on its peer port"
          description: A caller keeps connecting with a missing or wrong cluster key, a wrong certificate, or from another cluster.
          runbook_url: docs/runbooks.md#peers-refused
      # The service for recovery points reports to a few nodes, and the one with the latest report counts.
      - alert: HutchPointsStopped
        expr: max by (job) (hutch_backup_service_missed_points and topk by (job) (1, hutch_backup_service_report_timestamp_seconds)) >= 10
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has missed {{ $value }} recovery points"
          description: The service for recovery points has stopped, or its points fail.
          runbook_url: docs/runbooks.md#backup-overdue
      - alert: HutchFullBackupFailing
        expr: max by (job) (hutch_backup_service_full_failing and topk by (job) (1, hutch_backup_service_report_timestamp_seconds)) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The full backups of {{ $labels.job }} fail"
          description: The service for recovery points cannot finish a full backup, so its chain grows and no old backup is removed.
          runbook_url: docs/runbooks.md#backup-overdue
      - alert: HutchSidecarDown
        expr: up{job=~".*hutch.*sidecar.*"} == 0 or up == 0 and on (job, instance) max_over_time(hutch_sidecar_nodes[1d])
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The sidecar {{ $labels.instance }} is unreachable"
          description: Prometheus cannot scrape it. If it has stopped, its application cannot reach the cluster.
          runbook_url: docs/runbooks.md#sidecar-in-trouble
      - alert: HutchSidecarFailing
        expr: sum without (operation, outcome) (rate(hutch_sidecar_request_seconds_count{outcome="failed"}[5m])) / sum without (operation, outcome) (rate(hutch_sidecar_request_seconds_count[5m])) > 0.01 or max without (node, address) (hutch_sidecar_node_up) == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The sidecar {{ $labels.instance }} fails requests"
          description: It reaches no node, or more than 1 % of its requests fail despite its retries.
          runbook_url: docs/runbooks.md#sidecar-in-trouble
      - alert: HutchSidecarSlow
        expr: histogram_quantile(0.99, sum without (operation, outcome) (rate(hutch_sidecar_request_seconds_bucket{operation!="other",outcome="ok"}[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 latency at the sidecar {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: Its log event slow_request names the node that each slow request waited for.
          runbook_url: docs/runbooks.md#sidecar-in-trouble
      # Both backup alerts expect one backup a day, of either kind, and allow six hours more. They look back over those 30
      # hours, so they stay silent even if every node that knew of the last backup is down or was replaced.
      - alert: HutchBackupStale
        expr: time() - (max_over_time(hutch:backup_last_success_timestamp_seconds:max[30h]) > 0) > 30 * 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The last good backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old"
          description: The scheduled backup fails, does not run, or cannot record its success.
          runbook_url: docs/runbooks.md#backup-overdue
      - alert: HutchBackupMissing
        expr: max_over_time(hutch:backup_last_success_timestamp_seconds:max[30h]) == 0 and last_over_time(hutch:backup_last_success_timestamp_seconds:max[1d] offset 30h)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has run for more than 30 hours, and no node knows of a backup"
          description: No backup is scheduled, or none has succeeded yet.
          runbook_url: docs/runbooks.md#backup-overdue
