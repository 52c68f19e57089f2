# Alert rules for Prometheus. Scrape the /metrics of all of Whale's processes. The rules
# are for one cluster; with several, load a copy for each and add its label matcher.
groups:
  - name: whale
    rules:
      - alert: WhaleNoLeader
        # A coordinator that is down has no series, and a sum of none is not 0.
        expr: absent(whale_coordinator_leads == 1)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No coordinator leads
          description: Writes and reads continue while nothing else fails. Alerts about shards and absent servers need a leader. See troubleshooting.md.
      - alert: WhaleSeveralLeaders
        expr: sum by (job, cluster) (whale_coordinator_leads) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} coordinators lead"
          description: All coordinators of a cluster need the same --store.
      - alert: WhaleRequestsFail
        # Lists the causes that only cost a replica, so that a new cause fires. The alert has
        # no label for the cause, whose change would restart the timer.
        expr: >-
          max(whale_coordinator_verdict{level!="healthy"} unless ignoring (level, cause)
          whale_coordinator_verdict_cause{cause=~"server_unreachable|server_slow|server_recovered|splitting|catching_up|replicas_missing"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Requests fail or wait, or are about to, or may reach the wrong cluster
          description: The first line of `whale status` names the cause. See troubleshooting.md.
      - alert: WhaleShardsWait
        expr: sum(whale_coordinator_shards{state="waiting"}) > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} shards do not serve"
          description: "`whale status` says what they wait for."
      - alert: WhaleServerAway
        expr: sum(whale_coordinator_servers{state="away"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} servers are unreachable"
          description: Its shards continue with fewer replicas. Restart the server, or replace it.
      - alert: WhaleProcessDown
        # The second label is the chart's. In a job of another name, a metric that all of
        # Whale's processes have tells them from other programs.
        expr: >-
          max by (job, instance) (up{job="whale"} or up{app_kubernetes_io_name="whale"}
          or up and on (job, instance) last_over_time(whale_log_dropped_lines_total[14d])) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down, or cannot be scraped"
          description: Start the process, or read its log. If it was retired, remove the target.
      - alert: WhaleGatewayNotReady
        expr: max by (instance) (whale_gateway_ready) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The gateway at {{ $labels.instance }} cannot serve"
          description: Its /readyz says why. Check the network between it and the servers.
      - alert: WhaleDiskHangs
        expr: max(whale_coordinator_suspected_servers{cause="disk_hung"}) > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "The disks of {{ $value }} servers finish no write"
          description: Shards that cannot spare such a server take no writes. `whale status` names it. See troubleshooting.md.
      - alert: WhaleServerSlow
        expr: max(whale_coordinator_suspected_servers{cause="slow"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A server is much slower than the others
          description: While it is excluded, one more failure may stop its shards. `whale status` names the server and the figure.
      # A server's mean sync, once for each shard that it serves. Unlike a median, the mean also
      # shows a disk that stalls now and then. Idle disks do not count, and neither do those of
      # servers that copy a shard.
      - record: whale:disk_sync_seconds:mean5m
        expr: >-
          (rate(whale_disk_sync_seconds_sum[5m]) / (rate(whale_disk_sync_seconds_count[5m]) > 0.1)
          unless rate(whale_copied_bytes_total[5m]) > 100000)
          * on (instance, server) group_right () (whale_shard_active == 1)
      - alert: WhaleDiskSlow
        # A disk that has more to write takes longer. But the other replicas of its busiest shard
        # have as much, so only a slow disk is slower than another replica in each of its shards.
        expr: >-
          max by (instance) (
          min by (instance, server) (
          whale:disk_sync_seconds:mean5m
          / on (shard) group_left () min by (shard) (whale:disk_sync_seconds:mean5m)
          and on (shard) count by (shard) (whale:disk_sync_seconds:mean5m) > 1) > 4
          and on (instance, server) whale:disk_sync_seconds:mean5m > 0.005)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is over four times slower than another"
          description: Writes wait for it, unless the policy is --syncs majority. Check or replace that disk.
      - alert: WhaleFailover
        expr: sum by (cause) (increase(whale_coordinator_failover_seconds_sum[10m])) / (sum by (cause) (increase(whale_coordinator_failover_seconds_count[10m])) > 0)
        labels: {severity: info}
        annotations:
          summary: "A failover ({{ $labels.cause }}) took {{ $value | humanizeDuration }}"
          description: The coordinator's log has the evidence.
      - alert: WhaleLinkFailed
        expr: max(whale_coordinator_failed_links) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Running servers cannot reach each other
          description: "`whale status` names the servers and the reason, such as a firewall or a small MTU."
      - alert: WhaleNetworkTrouble
        expr: max by (instance, cause) (whale_network_trouble) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has network trouble: {{ $labels.cause }}"
          description: The server's log names the cause and the fix. See troubleshooting.md.
      - alert: WhaleHostsFlap
        expr: sum(increase(whale_coordinator_false_alarms_total[30m])) > 2
        labels: {severity: warning}
        annotations:
          summary: Hosts are taken for lost, and come back
          description: Check the network. If its outages are normal, set --failover lease.
      - alert: WhaleReplicasMissing
        expr: min(whale_coordinator_shard_replicas) < max(whale_coordinator_shard_replicas)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A shard has had fewer replicas than others for 10 minutes
      - alert: WhaleReplicasShareZone
        expr: max(whale_coordinator_shards_sharing_zone) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shards have several replicas in one zone"
          description: They may fail together. `whale status` says how to part them.
      - alert: WhaleDamagedReplica
        expr: max(whale_shard_damaged) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A replica's log is damaged
          description: The replica is filled again from the others. Run `whale log verify` on its pool.
      - alert: WhaleValuesMissing
        expr: max(whale_shard_missing_values) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Committed values are on no running server
          description: Their keys answer "unavailable". `whale status` says which servers may have them. See troubleshooting.md.
      - alert: WhalePoolNearlyFull
        # Eviction keeps a cache above 80 %. The verdict's notice would not do here, since
        # any other cause hides it.
        expr: max(whale_shard_live_ratio unless on (shard) whale_coordinator_shard_evicts == 1) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Live data fills more than 80 % of a pool
          description: Puts are refused from 92 % on. Delete keys, or see `whale status`, which says how to get more space.
      - alert: WhaleReplicationLag
        expr: max(whale_shard_lag_seconds) > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A replica is more than 5 s behind
      - alert: WhaleChangesOften
        expr: rate(whale_coordinator_changes_total[10m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Configurations change every few seconds
          description: A server or a connection fails again and again. The coordinator's log names the reason of each change.
      - alert: WhaleCertificateExpiresSoon
        expr: min by (instance, file) (whale_tls_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "--tls-{{ $labels.file }} of {{ $labels.instance }} expires within 14 days"
          description: Replace the file. Whale reads it without a restart. See security.md.
      - alert: WhaleCertificateExpired
        expr: min by (instance, file) (whale_tls_expiry_timestamp_seconds) <= time()
        labels: {severity: critical}
        annotations:
          summary: "--tls-{{ $labels.file }} of {{ $labels.instance }} has expired"
          description: New connections fail. Replace the file. Whale reads it without a restart.
      - alert: WhaleCertificateFilesRefused
        expr: max by (instance) (whale_tls_reload_failed) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its TLS files"
          description: The process keeps its earlier certificates, and would not start again. Its log names the cause.
      - alert: WhaleTokenFileRefused
        expr: max by (instance) (whale_tokens_reload_failed) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its file of tokens"
          description: The process keeps its earlier tokens, and would not start again. Its log names the cause.
      - alert: WhaleServerTokenRemoved
        expr: max(whale_coordinator_removed_token_servers) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Servers use a token that was removed
          description: No revocation takes effect meanwhile. `whale status` names them.
      - alert: WhaleLogDropsLines
        expr: sum by (instance) (increase(whale_log_dropped_lines_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops lines of its log"
          description: Nobody reads its standard error, or the log's disk is full.
      - alert: WhaleStoreUnusable
        expr: max(whale_coordinator_store_unusable) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The configuration store hangs or takes no writes
          description: No failover is possible. `whale status` names the cause.
      - alert: WhaleStoreNearlyFull
        expr: max(whale_coordinator_store_nearly_full) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The disk of the configuration store is nearly full
          description: Free some space. Once the store has used its reserve, no failover is possible.
      - alert: WhaleCoordinatorGone
        expr: max by (address) (whale_coordinator_peer_up) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The coordinator at {{ $labels.address }} is gone"
          description: Start it, or read its log. It may be unable to reach the store.
      - alert: WhaleStoreMemberDown
        expr: max(whale_coordinator_store_members_down) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A member of etcd is down
          description: Start it, or replace it if it has lost its data. See operations.md.
      - alert: WhaleStoreHasOneMember
        expr: max(whale_coordinator_store_has_one_member) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "An etcd of one member serves several hosts"
          description: No failover is possible without its host. Add two members.
      - alert: WhaleStoresDiffer
        expr: max(whale_coordinator_stores_differ) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Coordinators use different stores"
          description: They cannot replace each other. `whale status` names them.
      - alert: WhaleTokensDiffer
        expr: max(whale_coordinator_tokens_differ) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Coordinators accept different tokens
          description: A revoked token may work again under the next leader. `whale status` names the coordinators.
      - alert: WhaleBackupOld
        # The series vanish if their host is lost, replaced or rolled back, and so do the backups.
        # After 14 days only the alert itself remembers them, until a host schedules backups again.
        expr: >-
          time() - max(last_over_time(whale_backup_last_complete_timestamp_seconds[14d])
          and last_over_time(whale_backup_scheduled[14d]) == 1) > 3 * 3600
          or max(last_over_time(ALERTS{alertname="WhaleBackupOld"}[1d]))
          unless max(max_over_time(whale_backup_scheduled[14d])) == 1
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: The last complete backup is over 4 hours old, or there is none
          description: Run `journalctl -u whale-backup` on the host that makes them. See troubleshooting.md.
