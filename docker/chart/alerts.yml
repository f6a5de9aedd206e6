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
          remedy: "Start the server, or repair the network. journalctl -u cloakroom explains a failed start. Remove a retired node from Prometheus"
      - alert: CloakroomNotReady
        expr: cloakroom_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready; /readyz reports the reason"
          remedy: "Fix the cause that /readyz reports"
      - alert: CloakroomLogFails
        expr: cloakroom_log_ok == 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot append to its write-ahead log and is rejecting writes"
          remedy: "Free space or repair the disk. Writes resume by themselves"
      - alert: CloakroomDiskHung
        expr: cloakroom_disk_hung == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is hung"
          remedy: "Repair the disk, or replace the node. With standbys: To replace a standby, start an empty one with cluster-standby yes, and cluster forget the old entry if the address differs. Never list a standby in cluster apply"
      - alert: CloakroomDiskFull
        expr: cloakroom_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full or failing; /readyz reports the error"
          remedy: "Free space or repair the disk. Never delete snapshots or log segments by hand"
      - alert: CloakroomDiskSmall
        expr: cloakroom_warning{kind="persistence_space"} == 1
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is too small for its snapshots and log"
          remedy: "Enlarge the disk to the size that doctor names, delete other files on it, or lower maxmemory or log-keep"
      - alert: CloakroomImageFailed
        expr: cloakroom_last_image_ok == 0
        labels: {severity: critical}
        annotations:
          summary: "The last snapshot of {{ $labels.instance }} failed"
          remedy: "Fix the error in the server's log. The server retries, and BGSAVE does so at once"
      - alert: CloakroomBackupFailed
        expr: cloakroom_last_backup_ok == 0
        labels: {severity: warning}
        annotations:
          summary: "The last backup of {{ $labels.instance }} failed"
          remedy: "Fix the error in the server's log, and take a backup"
      - alert: CloakroomBackupTooOld
        expr: >
          time() - cloakroom_last_backup_time_seconds > 26 * 3600
          or cloakroom_last_backup_time_seconds == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has had no complete backup for 26 hours"
          remedy: "Fix the error in journalctl -u cloakroom-backup, and take a backup. Outside a cluster, each server counts only its own"
      - alert: CloakroomMemoryAlmostFull
        # Memory that gives way to logins does not count.
        expr: >
          (cloakroom_memory_used_bytes - cloakroom_memory_history_ordinary_bytes - cloakroom_memory_evictable_bytes)
          / cloakroom_memory_limit_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of maxmemory"
          remedy: "Raise maxmemory, add a shard, or shorten the sessions' lifetime or history. With standbys: Give each standby the memory of a primary, and add a standby before you add a shard"
      - alert: CloakroomMemoryUnbounded
        expr: cloakroom_warning{kind="memory_unbounded"} == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no memory limit, because its data is near the machine's memory"
          remedy: "Add memory or a shard and restart, or set maxmemory"
      - alert: CloakroomKeysAlmostFull
        expr: cloakroom_memory_keys_bytes / cloakroom_memory_keys_limit_bytes > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Keys on {{ $labels.instance }} take {{ $value | humanizePercentage }} of maxmemory-keys"
          remedy: "Start the workers, delete the keys that doctor names, or raise maxmemory-keys. Silence it for a cache that evicts keys"
      - alert: CloakroomSharesLogins
        expr: cloakroom_warning{kind="sessions_database"} == 1
        labels: {severity: warning}
        annotations:
          summary: "Two databases use one namespace on {{ $labels.instance }}, and so share its logins"
          remedy: "Give each site its own namespace, and bind it with SESSION.DATABASE. If the sharing is intended, use ANY"
      - alert: CloakroomTimeoutsOverridden
        expr: cloakroom_warning{kind="sessions_timeouts"} == 1
        labels: {severity: warning}
        annotations:
          summary: "Logins on {{ $labels.instance }} last longer than their policy says"
          remedy: "Set preset enforce, which also shortens existing logins. Or shorten the store's lifetime, and run CONFIG RESETSTAT"
      - alert: CloakroomHistoryDropped
        expr: max_over_time(cloakroom_warning{kind="memory_history"}[5m]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has dropped records of revocations to free memory, so remembered devices may log in again"
          remedy: "Raise maxmemory, add a shard, or shorten history. Invalidate the remember-me cookies of revoked users in the application. Ends after 6 minutes"
      - alert: CloakroomEvicts
        expr: increase(cloakroom_keys_evicted_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is evicting keys or sessions to free memory"
          remedy: "In a flood, limit the rate of requests that create sessions. Otherwise raise maxmemory or maxmemory-keys. Ends after 5 minutes"
      - alert: CloakroomRejectsConnections
        expr: increase(cloakroom_connections_rejected_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is rejecting connections: too many clients, or no password"
          remedy: "Raise maxclients, shrink connection pools, or set a password. Ends after 5 minutes"
      - alert: CloakroomRefusesWrites
        expr: increase(cloakroom_errors_total{error=~"OOM|MISCONF|NOREPLICAS"}[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is rejecting writes with {{ $labels.error }}"
          remedy: "Raise maxmemory or maxmemory-keys for OOM, repair the disk for MISCONF, or start the replicas for NOREPLICAS. Ends after 5 minutes"
      - alert: CloakroomPrimaryLost
        expr: cloakroom_primary_link_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The replica {{ $labels.instance }} has lost its primary"
          remedy: "Fix what master_link_error in INFO replication reports"
      - alert: CloakroomReplicaLags
        # An intended delay does not count.
        expr: cloakroom_replica_lag_seconds - cloakroom_replica_apply_delay_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The replica {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          remedy: "Check the replica's network, disk and CPU, or reduce the writes"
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
          remedy: "Start the replica. If it is retired, the alert ends after an hour"
      - alert: CloakroomFailoverStuck
        expr: cloakroom_failover_in_progress == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The failover of {{ $labels.instance }} is stuck"
          remedy: "Start the replica, or run FAILOVER ABORT if it is lost"
      - alert: CloakroomDataDiverged
        expr: cloakroom_diverged_data_kept == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} diverged from its primary; its own writes are saved in its data directory"
          remedy: "Move or delete the directory that diverged_kept_in in INFO replication names"
      - alert: CloakroomSlowTurns
        expr: >
          increase(cloakroom_loop_turn_duration_seconds_count[5m])
          - ignoring(le) increase(cloakroom_loop_turn_duration_seconds_bucket{le="0.01"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "An event-loop iteration on {{ $labels.instance }} took more than 10 ms"
          remedy: "Avoid the commands in SLOWLOG GET, and give the server a core of its own. Ends after 5 minutes"
      - alert: CloakroomRestarted
        expr: changes(cloakroom_start_time_seconds[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has restarted"
          remedy: "If it was not planned, find the cause in journalctl -u cloakroom and the server's log. Ends after 10 minutes"
      - alert: CloakroomTokensReused
        expr: increase(cloakroom_session_token_reuses_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Rotated tokens are being reused in {{ $labels.namespace }}, which indicates a bug or theft"
          remedy: "Make sure that the application stores each rotated token. If it does, revoke the affected users' sessions. Ends after an hour"
      - alert: CloakroomNoQuorum
        expr: cloakroom_cluster_has_quorum == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum: a majority of voters is unreachable"
          remedy: "Start the voters, or repair the network. If they are lost for good, run cluster recover. With standbys: If only the standbys are cut off, repair the network. If the voters are lost for good, stop their region, and run cluster promote on a standby instead of cluster recover"
      - alert: CloakroomShardWithoutPrimary
        expr: cloakroom_cluster_shards_without_primary > 0 unless cloakroom_cluster_has_quorum == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a primary for {{ $value }} shards"
          remedy: "Start the nodes that cluster status lists, with their data. With standbys: If a shard's nodes are lost for good, stop all nodes except the standbys, and run cluster promote on a standby"
      - alert: CloakroomCopiesMissing
        expr: >
          cloakroom_cluster_copies_in_step < ignoring(shard) group_left cloakroom_cluster_copies_wanted
          unless ignoring(shard) cloakroom_cluster_has_quorum == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} has only {{ $value }} in-sync nodes, including its primary"
          remedy: "Start or replace the missing nodes that cluster status lists"
      - alert: CloakroomNodeSilent
        expr: cloakroom_cluster_silent_nodes > 0 unless cloakroom_cluster_has_quorum == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $value }} nodes; cluster status lists them"
          remedy: "Start the node, or repair the network. If it is lost for good, run cluster forget. With standbys: To replace a standby, start an empty one with cluster-standby yes, and cluster forget the old entry if the address differs. Never list a standby in cluster apply"
      - alert: CloakroomStandbyLags
        # The warning has the same cause, but names no shard.
        expr: >
          cloakroom_cluster_standby_lag_seconds > 10
          or ignoring(shard, kind) cloakroom_warning{kind="cluster_standby"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The standby of the shard of {{ $labels.instance }} is behind or missing"
          remedy: "Start or add the shard's standby, or check the network between the regions. With standbys: To replace a standby, start an empty one with cluster-standby yes, and cluster forget the old entry if the address differs. Never list a standby in cluster apply"
      - alert: CloakroomReplicaMisconfigured
        expr: cloakroom_warning{kind="cluster_replica"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports a replica outside the cluster that misses logouts, or a wrong cluster-standby"
          remedy: "Follow the remedy in cluster status"
      - alert: CloakroomMovesStuck
        expr: >
          cloakroom_cluster_slots_to_move > 0 and changes(cloakroom_cluster_slots_to_move[10m]) == 0
          unless cloakroom_cluster_move_left_bytes < 0.99 * (cloakroom_cluster_move_left_bytes offset 10m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Slot migration is stuck with {{ $value }} slots left; cluster status reports the reason"
          remedy: "Fix the cause in cluster status, and run cluster rebalance"
      - alert: CloakroomClusterWarning
        # Covers each warning of cluster status. The consequences of an unreachable node, a
        # differing secret, standbys and replicas outside the cluster have alerts of their own.
        expr: >
          cloakroom_warning{kind=~"cluster_.+", kind!~"cluster_(secret|standby|replica)"} == 1
          unless (cloakroom_warning{kind=~"cluster_quorum|cluster_node|cluster_primary|cluster_copies"}
          and ignoring(kind) cloakroom_cluster_silent_nodes > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "cluster status on {{ $labels.instance }} has a warning of the kind {{ $labels.kind }}"
          remedy: "Follow the remedy that cluster status shows on that node"
      - alert: CloakroomCertificateExpires
        expr: cloakroom_tls_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within a week"
          remedy: "Renew the certificate that doctor names. For a retired client, run CONFIG RESETSTAT"
      - alert: CloakroomCertificateUnusable
        expr: cloakroom_warning{kind=~"tls_address|tls_files"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} lacks its address, or its files cannot be loaded"
          remedy: "Install a matching key and certificate that lists the node's address, and set any tls-* option to reload them"
      - alert: CloakroomSecretsDiffer
        expr: cloakroom_warning{kind="cluster_secret"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster secret of {{ $labels.instance }} differs from its file or from another node's"
          remedy: "Give all nodes the same file, and load it with CONFIG SET cluster-secret-file"
      - alert: CloakroomRefusesLogins
        expr: max_over_time(cloakroom_warning{kind=~"logins_.*"}[5m]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is refusing logins or other requests; doctor reports the reason"
          remedy: "Follow the remedy of doctor. After a minute, use INFO errorstats and ACL LOG instead. Ends after 6 minutes"
      - alert: CloakroomAuditLogDropsLines
        expr: max_over_time(cloakroom_warning{kind="audit_log"}[5m]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops lines of its audit log, because the disk is full or too slow"
          remedy: "Free space for the audit log, or move it to a faster disk. Ends after 6 minutes"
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
          remedy: "Raise max-sessions or max-memory with SESSION.POLICY"
      - alert: CloakroomCopyOutEnded
        expr: cloakroom_warning{kind="copyout"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The copy-out of {{ $labels.instance }} has ended or is interrupted, so its target is stale"
          remedy: "Fix the error in copy-out --status. Run copy-out --replace to copy again, or copy-out --stop"
      - alert: CloakroomPasswordIgnored
        expr: cloakroom_warning{kind="password_ignored"} == 1
        labels: {severity: warning}
        annotations:
          summary: "The requirepass of {{ $labels.instance }} is not the password of the cluster's default account"
          remedy: "If requirepass is the current password, set it with ACL SETUSER default resetpass >PASSWORD. Otherwise correct it, and restart the node"
      - alert: CloakroomPasswordHasNewline
        expr: cloakroom_warning{kind="password"} == 1
        labels: {severity: warning}
        annotations:
          summary: "A password of {{ $labels.instance }} ends with a newline; doctor names it"
          remedy: "Set the password without the newline, also in the file or Secret that it comes from"
