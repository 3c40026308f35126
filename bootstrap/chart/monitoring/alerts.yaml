# Prometheus alert rules for one cluster, whose pods are scraped as the job "pilotmesh". The chart puts in the release's job.
groups:
  - name: pilotmesh
    rules:
      - alert: PilotmeshNoMetrics
        expr: absent(up{job="pilotmesh"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Prometheus finds no pod of {{ $labels.job }}.
          runbook_url: docs/troubleshooting/alerts/PilotmeshNoMetrics.md
      - alert: PilotmeshPilotDown
        expr: up{job="pilotmesh"} == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The pilot of {{ $labels.instance }} cannot be scraped.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPilotDown.md
      - alert: PilotmeshNoCoordinator
        expr: max by (job) (pilot_coordinator_known{job="pilotmesh"} - pilot_coordinator_degraded{job="pilotmesh"}) == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Cluster {{ $labels.job }} has no working coordinator.
          runbook_url: docs/troubleshooting/alerts/PilotmeshNoCoordinator.md
      - alert: PilotmeshPilotIsolated
        expr: pilot_pilots{job="pilotmesh", liveness="live"} == 1 and ignoring (liveness) pilot_roster_voters{job="pilotmesh"} > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The pilot of {{ $labels.instance }} reaches no other pilot.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPilotIsolated.md
      - alert: PilotmeshMemberMissing
        expr: max by (job) (pilot_pilots{job="pilotmesh", liveness="live"}) < max by (job) (pilot_members_desired{job="pilotmesh"})
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has fewer running pods than requested.
          runbook_url: docs/troubleshooting/alerts/PilotmeshMemberMissing.md
      - alert: PilotmeshMemberDown
        expr: pilot_database_down{job="pilotmesh"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The database of {{ $labels.instance }} is not serving.
          runbook_url: docs/troubleshooting/alerts/PilotmeshMemberDown.md
      - alert: PilotmeshDatabaseCrashing
        expr: increase(pilot_database_unintended_ends_total{job="pilotmesh"}[30m]) > 2 or increase(pilot_server_crashes_total{job="pilotmesh"}[30m]) > 2
        labels: { severity: warning }
        annotations:
          summary: The database of {{ $labels.instance }} keeps crashing.
          runbook_url: docs/troubleshooting/alerts/PilotmeshDatabaseCrashing.md
      - alert: PilotmeshPilotCrashing
        expr: increase(pilot_crashes_total{job="pilotmesh"}[30m]) > 2
        labels: { severity: warning }
        annotations:
          summary: The pilot of {{ $labels.instance }} keeps crashing.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPilotCrashing.md
      - alert: PilotmeshLoginsFailing
        expr: pilot_logins_failing{job="pilotmesh"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: New clients cannot use {{ $labels.instance }}.
          runbook_url: docs/troubleshooting/alerts/PilotmeshLoginsFailing.md
      - alert: PilotmeshDiskFilling
        expr: pilot_database_disk_used_bytes{job="pilotmesh"} / pilot_database_disk_size_bytes{job="pilotmesh"} > 0.7
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The volume of {{ $labels.instance }} is over 70% full.
          runbook_url: docs/troubleshooting/alerts/PilotmeshDiskFilling.md
      - alert: PilotmeshDiskFull
        expr: pilot_database_disk_used_bytes{job="pilotmesh"} / pilot_database_disk_size_bytes{job="pilotmesh"} > 0.9
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The volume of {{ $labels.instance }} is over 90% full.
          runbook_url: docs/troubleshooting/alerts/PilotmeshDiskFull.md
      - alert: PilotmeshVolumeExpansionFailed
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition=~"VolumeExpansion(Failed|Refused)"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A volume of {{ $labels.job }} does not grow to its requested size.
          runbook_url: docs/troubleshooting/alerts/PilotmeshVolumeExpansionFailed.md
      # These read the members and not the conditions, because the coordinator may be the sick member.
      - alert: PilotmeshVolumeUnhealthy
        expr: max by (job, instance) (pilot_volume_state{job="pilotmesh", state!~"ok|slow"}) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The volume of {{ $labels.instance }} is hung, full, read-only or failing.
          runbook_url: docs/troubleshooting/alerts/PilotmeshVolumeUnhealthy.md
      - alert: PilotmeshVolumeSlow
        expr: avg_over_time(pilot_volume_state{job="pilotmesh", state="slow"}[5m]) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The volume of {{ $labels.instance }} flushes slowly.
          runbook_url: docs/troubleshooting/alerts/PilotmeshVolumeSlow.md
      - alert: PilotmeshCommitsStalled
        expr: max by (job) (pilot_commits_stalled{job="pilotmesh"}) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: A member of {{ $labels.job }} should accept writes and commits none.
          runbook_url: docs/troubleshooting/alerts/PilotmeshCommitsStalled.md
      # Every pilot counts each failover. increase() extrapolates, so two can come to a little more than 2.
      - alert: PilotmeshFrequentFailovers
        expr: max by (job) (sum by (job, instance) (increase(pilot_failovers_total{job="pilotmesh"}[1h]))) > 2.5
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has had three or more failovers in an hour.
          runbook_url: docs/troubleshooting/alerts/PilotmeshFrequentFailovers.md
      - alert: PilotmeshDataLost
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition="DataLost"}) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: A member of {{ $labels.job }} has lost its data.
          runbook_url: docs/troubleshooting/alerts/PilotmeshDataLost.md
      - alert: PilotmeshStalled
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition="Stalled"}) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} is waiting without progress.
          runbook_url: docs/troubleshooting/alerts/PilotmeshStalled.md
      - alert: PilotmeshMaintenanceOverdue
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition=~"Backup.*|RepairOverdue"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has the condition {{ $labels.condition }}.
          runbook_url: docs/troubleshooting/alerts/PilotmeshMaintenanceOverdue.md
      # BackupOverdue needs a schedule. This also notices one that was removed, and leaves room for a weekly one.
      - alert: PilotmeshBackupOld
        expr: min by (job) (pilot_backup_age_seconds{job="pilotmesh"}) > 8 * 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The newest backup of {{ $labels.job }} is more than 8 days old.
          runbook_url: docs/troubleshooting/alerts/PilotmeshBackupOld.md
      - alert: PilotmeshDrillFailed
        expr: max by (job) (pilot_backup_drill_failed{job="pilotmesh"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The last restore drill of {{ $labels.job }} failed.
          runbook_url: docs/troubleshooting/alerts/PilotmeshDrillFailed.md
      - alert: PilotmeshRestoreIncomplete
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition="RestoreIncomplete"}) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: A restore of {{ $labels.job }} did not finish. Data may be missing, and backups are held.
          runbook_url: docs/troubleshooting/alerts/PilotmeshRestoreIncomplete.md
      - alert: PilotmeshPolicyInvalid
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition="PolicyInvalid"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The pilots of {{ $labels.job }} reject their policy, and keep the previous one.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPolicyInvalid.md
      # Conditions vanish briefly when the coordinator changes, which must not restart the six hours.
      - alert: PilotmeshPausedTooLong
        expr: max by (job) (max_over_time(pilot_condition{job="pilotmesh", condition="Paused"}[5m])) == 1
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has been paused for 6 hours, and runs no backup or repair.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPausedTooLong.md
      - alert: PilotmeshDatacenterUnreachable
        expr: count by (job, datacenter) ((pilot_datacenter_nodes{job="pilotmesh", state="down"} > 0) >= ignoring (state) pilot_datacenter_nodes{job="pilotmesh", state="up"})
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} reaches at most half of the nodes of datacenter {{ $labels.datacenter }}.
          runbook_url: docs/troubleshooting/alerts/PilotmeshDatacenterUnreachable.md
      - alert: PilotmeshDatacenterUnlisted
        expr: max by (job, datacenter) (pilot_datacenter_listed{job="pilotmesh"}) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The ring of {{ $labels.job }} has the unlisted datacenter {{ $labels.datacenter }}, so operations wait.
          runbook_url: docs/troubleshooting/alerts/PilotmeshDatacenterUnlisted.md
      - alert: PilotmeshTopologyLockStuck
        expr: max by (job) (pilot_datacenter_lock_claimed{job="pilotmesh", claimant="other"}) == 1 unless max by (job) (pilot_datacenter_nodes_changing{job="pilotmesh"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Another datacenter in the ring of {{ $labels.job }} claims the topology lock without using it.
          runbook_url: docs/troubleshooting/alerts/PilotmeshTopologyLockStuck.md
      - alert: PilotmeshRebuildNeeded
        expr: max by (job) (pilot_condition{job="pilotmesh", condition="RebuildNeeded"}) == 1 unless max by (job) (pilot_datacenter_rebuild_running{job="pilotmesh"}) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} lacks data that it should have, and no rebuild is running.
          runbook_url: docs/troubleshooting/alerts/PilotmeshRebuildNeeded.md
      - alert: PilotmeshSearchClusterRed
        expr: max by (job) (search_cluster_health{job="pilotmesh", status="red"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Cluster {{ $labels.job }} has unavailable shards.
          runbook_url: docs/troubleshooting/alerts/PilotmeshSearchClusterRed.md
      - alert: PilotmeshSearchHeapHigh
        expr: search_heap_used_bytes{job="pilotmesh"} / search_heap_size_bytes{job="pilotmesh"} > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The heap of {{ $labels.instance }} stays over 90% full.
          runbook_url: docs/troubleshooting/alerts/PilotmeshSearchHeapHigh.md
      - alert: PilotmeshSearchRejections
        expr: sum by (job, instance) (rate(search_rejections_total{job="pilotmesh"}[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The node {{ $labels.instance }} rejects requests.
          runbook_url: docs/troubleshooting/alerts/PilotmeshSearchRejections.md
      - alert: PilotmeshSearchCircuitBreaker
        expr: increase(search_breaker_trips_total{job="pilotmesh"}[15m]) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.breaker }} circuit breaker of {{ $labels.instance }} has stopped requests.
          runbook_url: docs/troubleshooting/alerts/PilotmeshSearchCircuitBreaker.md
      - alert: PilotmeshSearchShardLimit
        expr: max by (job) (search_cluster_open_shards{job="pilotmesh"} / search_cluster_shard_limit{job="pilotmesh"}) >= 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has used 90% of its shard limit.
          runbook_url: docs/troubleshooting/alerts/PilotmeshSearchShardLimit.md
      - alert: PilotmeshCassandraHintsPending
        expr: cassandra_pending_hint_files{job="pilotmesh"} > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The member {{ $labels.instance }} has undelivered hints.
          runbook_url: docs/troubleshooting/alerts/PilotmeshCassandraHintsPending.md
      - alert: PilotmeshCassandraTombstones
        expr: cassandra_tombstones_per_read{job="pilotmesh"} > 1000
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Reads on {{ $labels.instance }} scan over 1,000 tombstones.
          runbook_url: docs/troubleshooting/alerts/PilotmeshCassandraTombstones.md
      - alert: PilotmeshCassandraLargePartition
        expr: max by (job) (cassandra_largest_partition_bytes{job="pilotmesh"}) > 100 * 1024 * 1024
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has a partition of over 100 MiB.
          runbook_url: docs/troubleshooting/alerts/PilotmeshCassandraLargePartition.md
      - alert: PilotmeshDatabaseSlow
        expr: database_bottleneck{job="pilotmesh", cause=~"locks|cpu-limit|memory|queue|old-transaction"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The database of {{ $labels.instance }} has a bottleneck ({{ $labels.cause }}).
          runbook_url: docs/troubleshooting/alerts/PilotmeshDatabaseSlow.md
      - alert: PilotmeshDiskFullSoon
        expr: database_bottleneck{job="pilotmesh", cause="disk-filling"} == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The volume of {{ $labels.instance }} will soon be full.
          runbook_url: docs/troubleshooting/alerts/PilotmeshDiskFullSoon.md
      - alert: PilotmeshNoPrimary
        expr: max by (job) (database_member_role{job="pilotmesh", role="primary"}) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Cluster {{ $labels.job }} has no primary, and accepts no writes.
          runbook_url: docs/troubleshooting/alerts/PilotmeshNoPrimary.md
      - alert: PilotmeshQuotaExceeded
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition="QuotaExceeded"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Cluster {{ $labels.job }} has reached its quota, and refuses writes.
          runbook_url: docs/troubleshooting/alerts/PilotmeshQuotaExceeded.md
      - alert: PilotmeshDataInconsistent
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition="DataInconsistent"}) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The members of {{ $labels.job }} have different data.
          runbook_url: docs/troubleshooting/alerts/PilotmeshDataInconsistent.md
      - alert: PilotmeshEtcdQuotaFilling
        expr: etcd_database_size_bytes{job="pilotmesh"} / (etcd_quota_bytes{job="pilotmesh"} > 0) > 0.8
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The database of {{ $labels.instance }} takes over 80% of its quota.
          runbook_url: docs/troubleshooting/alerts/PilotmeshEtcdQuotaFilling.md
      - alert: PilotmeshEtcdSlowDisk
        expr: rate(etcd_log_sync_seconds_total{job="pilotmesh"}[5m]) / rate(etcd_log_syncs_total{job="pilotmesh"}[5m]) > 0.05
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A log sync on {{ $labels.instance }} takes over 50 ms on average.
          runbook_url: docs/troubleshooting/alerts/PilotmeshEtcdSlowDisk.md
      - alert: PilotmeshLogArchiveBehind
        expr: max by (job) (pilot_log_archive_lag_seconds{job="pilotmesh"}) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The log archive of {{ $labels.job }} is more than 5 minutes behind.
          runbook_url: docs/troubleshooting/alerts/PilotmeshLogArchiveBehind.md
      - alert: PilotmeshLogArchiveBroken
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition=~"LogArchive(Gap|Failing)"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has the condition {{ $labels.condition }}.
          runbook_url: docs/troubleshooting/alerts/PilotmeshLogArchiveBroken.md
      - alert: PilotmeshOldSiteOpen
        expr: max by (job) (pilot_condition{job="pilotmesh", condition="OldSiteOpen"}) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The site that {{ $labels.job }} has replaced is running without a fence.
          runbook_url: docs/troubleshooting/alerts/PilotmeshOldSiteOpen.md
      - alert: PilotmeshStandbyBehind
        expr: pilot_standby_lag_seconds{job="pilotmesh"} - pilot_standby_delay_seconds{job="pilotmesh"} > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The copy on {{ $labels.instance }} is more than 5 minutes behind its source, beyond its delay.
          runbook_url: docs/troubleshooting/alerts/PilotmeshStandbyBehind.md
      - alert: PilotmeshStandbyNoCopy
        expr: pilot_standby_has_copy{job="pilotmesh"} == 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.instance }} of a standby has no copy of its source.
          runbook_url: docs/troubleshooting/alerts/PilotmeshStandbyNoCopy.md
      - alert: PilotmeshSourceSilent
        expr: max by (job) (pilot_condition{job="pilotmesh", condition="SourceSilent"}) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The source of standby {{ $labels.job }} archives nothing, not even heartbeats.
          runbook_url: docs/troubleshooting/alerts/PilotmeshSourceSilent.md
      # A new oplog's window is short too, but grows with the clock.
      - alert: PilotmeshMongoOplogWindowShort
        expr: mongodb_oplog_window_seconds{job="pilotmesh"} < 3600 and delta(mongodb_oplog_window_seconds{job="pilotmesh"}[15m]) < 450
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The oplog of {{ $labels.instance }} covers less than an hour.
          runbook_url: docs/troubleshooting/alerts/PilotmeshMongoOplogWindowShort.md
      - alert: PilotmeshMongoReplicationLag
        expr: mongodb_replication_lag_seconds{job="pilotmesh"} > 60
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.instance }} is more than a minute behind the primary.
          runbook_url: docs/troubleshooting/alerts/PilotmeshMongoReplicationLag.md
      - alert: PilotmeshGroupDegraded
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition=~"Group(Down|TooSmall)|MemberDiverged"}) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has the condition {{ $labels.condition }}.
          runbook_url: docs/troubleshooting/alerts/PilotmeshGroupDegraded.md
      - alert: PilotmeshMysqlReplicationLag
        expr: mysql_replication_lag_seconds{job="pilotmesh"} > 60
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Secondary {{ $labels.instance }} is more than a minute behind in applying transactions.
          runbook_url: docs/troubleshooting/alerts/PilotmeshMysqlReplicationLag.md
      - alert: PilotmeshMysqlConnectionsHigh
        expr: mysql_connections{job="pilotmesh"} / (mysql_max_connections{job="pilotmesh"} > 0) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.instance }} uses over 90% of max_connections.
          runbook_url: docs/troubleshooting/alerts/PilotmeshMysqlConnectionsHigh.md
      - alert: PilotmeshMysqlUnsupportedTables
        expr: max by (job) (mysql_unsupported_tables{job="pilotmesh"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has tables that Group Replication cannot take.
          runbook_url: docs/troubleshooting/alerts/PilotmeshMysqlUnsupportedTables.md
      - alert: PilotmeshMysqlBinaryLogsKept
        expr: max by (job) (pilot_condition{job="pilotmesh", condition="BinaryLogsKept"}) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A member of cluster {{ $labels.job }} cannot purge binary logs that take over a fifth of its volume.
          runbook_url: docs/troubleshooting/alerts/PilotmeshMysqlBinaryLogsKept.md
      - alert: PilotmeshPostgresqlReplicationLag
        expr: postgresql_replication_lag_seconds{job="pilotmesh"} > 60
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Standby {{ $labels.instance }} is more than a minute behind in replaying WAL.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPostgresqlReplicationLag.md
      - alert: PilotmeshPostgresqlConnectionsHigh
        expr: postgresql_connections{job="pilotmesh"} / (postgresql_max_connections{job="pilotmesh"} > 0) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.instance }} uses over 90% of max_connections.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPostgresqlConnectionsHigh.md
      - alert: PilotmeshPostgresqlWraparound
        expr: max by (job) (postgresql_transaction_id_age{job="pilotmesh"}) > 1e9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has used half of its transaction IDs since the oldest unfrozen one.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPostgresqlWraparound.md
      - alert: PilotmeshPostgresqlWalArchiveBehind
        expr: max by (job) (pilot_condition{job="pilotmesh", condition="WalArchiveBehind"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Unarchived WAL of cluster {{ $labels.job }} is growing towards its limit.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPostgresqlWalArchiveBehind.md
      - alert: PilotmeshPostgresqlSlotAtRisk
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition=~"SlotRetainsWal|SlotInvalidated|LogicalSlotUnprotected"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has the condition {{ $labels.condition }}.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPostgresqlSlotAtRisk.md
      - alert: PilotmeshPostgresqlMemberFailing
        expr: max by (job, condition) (pilot_condition{job="pilotmesh", condition=~"ServerFailing|SettingsRejected"}) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} has the condition {{ $labels.condition }}.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPostgresqlMemberFailing.md
      - alert: PilotmeshPostgresqlClientsHeld
        expr: max by (job) (pilot_condition{job="pilotmesh", condition="ClientsHeld"}) == 1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: Cluster {{ $labels.job }} is in a major upgrade, and has accepted no writes for 10 minutes.
          runbook_url: docs/troubleshooting/alerts/PilotmeshPostgresqlClientsHeld.md
      - alert: PilotmeshNeedsAttention
        expr: max by (job) (pilot_cluster_status{job="pilotmesh", status="attention"}) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} needs you. Run `pilot why`.
          runbook_url: docs/troubleshooting/alerts/PilotmeshNeedsAttention.md
