# Alert rules for Prometheus. "Alerts" in docs/operations.md explains each one.
# CloakroomDown needs the job name "cloakroom", as in prometheus.yml.
groups:
  - name: cloakroom
    rules:
      - alert: CloakroomDown
        expr: up{job="cloakroom"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
      - alert: CloakroomNotReady
        expr: cloakroom_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready; /readyz reports the reason"
      - alert: CloakroomLogFails
        expr: cloakroom_log_ok == 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot append to its write-ahead log and is rejecting writes"
      - alert: CloakroomDiskHung
        expr: cloakroom_disk_hung == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is hung"
      - alert: CloakroomDiskFull
        expr: cloakroom_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full or failing; /readyz reports the error"
      - alert: CloakroomImageFailed
        expr: cloakroom_last_image_ok == 0
        labels: {severity: critical}
        annotations:
          summary: "The last snapshot of {{ $labels.instance }} failed"
      - alert: CloakroomBackupFailed
        expr: cloakroom_last_backup_ok == 0
        labels: {severity: warning}
        annotations:
          summary: "The last backup of {{ $labels.instance }} failed"
      - alert: CloakroomBackupTooOld
        expr: >
          time() - cloakroom_last_backup_time_seconds > 26 * 3600
          or cloakroom_last_backup_time_seconds == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has had no complete backup for 26 hours"
      - alert: CloakroomMemoryAlmostFull
        expr: cloakroom_memory_used_bytes / cloakroom_memory_limit_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of maxmemory"
      - alert: CloakroomEvicts
        expr: increase(cloakroom_keys_evicted_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is evicting keys or sessions to free memory"
      - alert: CloakroomRejectsConnections
        expr: increase(cloakroom_connections_rejected_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is rejecting connections: too many clients, or no password"
      - alert: CloakroomRefusesWrites
        expr: increase(cloakroom_errors_total{error=~"OOM|MISCONF|NOREPLICAS"}[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is rejecting writes with {{ $labels.error }}"
      - alert: CloakroomPrimaryLost
        expr: cloakroom_primary_link_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The replica {{ $labels.instance }} has lost its primary"
      - alert: CloakroomReplicaLags
        expr: cloakroom_replica_lag_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The replica {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
      - alert: CloakroomReplicaLost
        # Excludes planned failovers. Also excludes clusters, which move replicas on purpose and
        # are covered by CloakroomCopiesMissing.
        expr: >
          cloakroom_connected_replicas < max_over_time(cloakroom_connected_replicas[1h])
          unless (cloakroom_is_replica == 1 and changes(cloakroom_is_replica[1h]) > 0)
          unless cloakroom_cluster_nodes
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost a replica within the last hour"
      - alert: CloakroomFailoverStuck
        expr: cloakroom_failover_in_progress == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The failover of {{ $labels.instance }} is stuck"
      - alert: CloakroomDataDiverged
        expr: cloakroom_diverged_data_kept == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} diverged from its primary; its own writes are saved in its data directory"
      - alert: CloakroomSlowTurns
        expr: >
          increase(cloakroom_loop_turn_duration_seconds_count[5m])
          - ignoring(le) increase(cloakroom_loop_turn_duration_seconds_bucket{le="0.01"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "An event-loop iteration on {{ $labels.instance }} took more than 10 ms"
      - alert: CloakroomRestarted
        expr: changes(cloakroom_start_time_seconds[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has restarted"
      - alert: CloakroomTokensReused
        expr: increase(cloakroom_session_token_reuses_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Rotated tokens are being reused in {{ $labels.namespace }}, which indicates a bug or theft"
      - alert: CloakroomNoQuorum
        expr: cloakroom_cluster_has_quorum == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum: a majority of voters is unreachable"
      - alert: CloakroomShardWithoutPrimary
        expr: cloakroom_cluster_shards_without_primary > 0 unless cloakroom_cluster_has_quorum == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a primary for {{ $value }} shards"
      - alert: CloakroomCopiesMissing
        expr: >
          cloakroom_cluster_copies_in_step < ignoring(shard) group_left cloakroom_cluster_copies_wanted
          unless ignoring(shard) cloakroom_cluster_has_quorum == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} has only {{ $value }} in-sync nodes, including its primary"
      - alert: CloakroomNodeSilent
        expr: cloakroom_cluster_silent_nodes > 0 unless cloakroom_cluster_has_quorum == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $value }} nodes; cluster status lists them"
      - alert: CloakroomMovesStuck
        expr: >
          cloakroom_cluster_slots_to_move > 0 and changes(cloakroom_cluster_slots_to_move[10m]) == 0
          unless cloakroom_cluster_move_left_bytes < 0.99 * (cloakroom_cluster_move_left_bytes offset 10m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Slot migration is stuck with {{ $value }} slots left; cluster status reports the reason"
      - alert: CloakroomCertificateExpires
        expr: cloakroom_tls_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within a week"
      - alert: CloakroomCertificateUnusable
        expr: cloakroom_warning{kind=~"tls_address|tls_files"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} lacks its address, or its files cannot be loaded"
      - alert: CloakroomSecretsDiffer
        expr: cloakroom_warning{kind="cluster_secret"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster secret of {{ $labels.instance }} differs from its file or from another node's"
      - alert: CloakroomRefusesLogins
        expr: max_over_time(cloakroom_warning{kind=~"logins_.*"}[5m]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is refusing logins; doctor reports the reason"
      - alert: CloakroomAuditLogDropsLines
        expr: max_over_time(cloakroom_warning{kind="audit_log"}[5m]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops lines of its audit log, because the disk is full or too slow"
      - alert: CloakroomQuotaAlmostFull
        # Anonymous sessions are evicted to make room, so only the share of users counts.
        expr: >
          (cloakroom_sessions - cloakroom_anonymous_sessions) / cloakroom_sessions_limit > 0.9
          or (1 - cloakroom_anonymous_sessions / cloakroom_sessions)
          * cloakroom_sessions_memory_bytes / cloakroom_sessions_memory_limit_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Users take {{ $value | humanizePercentage }} of the quota of {{ $labels.namespace }}"
      - alert: CloakroomCopyOutEnded
        expr: cloakroom_warning{kind="copyout"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The copy-out of {{ $labels.instance }} has ended or is interrupted, so its target is stale"
      - alert: CloakroomPasswordHasNewline
        expr: cloakroom_warning{kind="password"} == 1
        labels: {severity: warning}
        annotations:
          summary: "A password of {{ $labels.instance }} ends with a newline; doctor names it"
