# Tests of alerts.yaml, for `promtool test rules`. A series has one value per minute.
# "0x4" is five values of 0, and "stale" is a target that went down.
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  - name: all coordinators go down
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_leads{job="whale",instance="a"}', values: 1x4 stale}
      - {series: 'whale_coordinator_leads{job="whale",instance="b"}', values: 0x4 stale}
    alert_rule_test:
      - {eval_time: 4m, alertname: WhaleNoLeader}
      - eval_time: 6m
        alertname: WhaleNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No coordinator leads
              description: Writes and reads continue while nothing else fails. Alerts about shards and absent servers need a leader. See troubleshooting.md.
      - eval_time: 20m
        alertname: WhaleNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No coordinator leads
              description: Writes and reads continue while nothing else fails. Alerts about shards and absent servers need a leader. See troubleshooting.md.
  - name: all coordinators stand by, until one takes over
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_leads{job="whale",instance="a"}', values: 0x4 0x4}
      - {series: 'whale_coordinator_leads{job="whale",instance="b"}', values: 0x4 1x4}
    alert_rule_test:
      - eval_time: 4m
        alertname: WhaleNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No coordinator leads
              description: Writes and reads continue while nothing else fails. Alerts about shards and absent servers need a leader. See troubleshooting.md.
      - {eval_time: 6m, alertname: WhaleNoLeader}
  - name: a second coordinator begins to lead; another cluster has its own leader
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_leads{job="whale",instance="a"}', values: 1x9}
      - {series: 'whale_coordinator_leads{job="whale",instance="b"}', values: 0x4 1x4}
      - {series: 'whale_coordinator_leads{job="whale",cluster="other",instance="c"}', values: 1x9}
    alert_rule_test:
      - {eval_time: 4m, alertname: WhaleSeveralLeaders}
      - eval_time: 7m
        alertname: WhaleSeveralLeaders
        exp_alerts:
          - exp_labels: {severity: critical, job: whale}
            exp_annotations:
              summary: 2 coordinators lead
              description: All coordinators of a cluster need the same --store.
  - name: a disk hangs, and later a server is slow
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_suspected_servers{cause="disk_hung"}', values: 0x4 1x4 0x4}
      - {series: 'whale_coordinator_suspected_servers{cause="slow"}', values: 0x9 1x4}
    alert_rule_test:
      - {eval_time: 4m, alertname: WhaleDiskHangs}
      - eval_time: 6m
        alertname: WhaleDiskHangs
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The disks of 1 servers finish no write
              description: Shards that cannot spare such a server take no writes. `whale status` names it. See troubleshooting.md.
      - {eval_time: 6m, alertname: WhaleServerSlow}
      - eval_time: 12m
        alertname: WhaleServerSlow
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: A server is much slower than the others
              description: While it is excluded, one more failure may stop its shards. `whale status` names the server and the figure.
  - name: one failover, and later a host that flaps
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_failover_seconds_count{cause="host_gone"}', values: 0x14 2x24}
      - {series: 'whale_coordinator_failover_seconds_sum{cause="host_gone"}', values: 0x14 1x24}
      - {series: 'whale_coordinator_false_alarms_total', values: 0x14 1x14 4x9}
    alert_rule_test:
      - {eval_time: 14m, alertname: WhaleFailover}
      - eval_time: 16m
        alertname: WhaleFailover
        exp_alerts:
          - exp_labels: {severity: info, cause: host_gone}
            exp_annotations:
              summary: A failover (host_gone) took 500ms
              description: The coordinator's log has the evidence.
      - {eval_time: 28m, alertname: WhaleFailover}
      - {eval_time: 28m, alertname: WhaleHostsFlap}
      - eval_time: 32m
        alertname: WhaleHostsFlap
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Hosts are taken for lost, and come back
              description: Check the network. If its outages are normal, set --failover lease.
  - name: shards wait
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_shards{state="active"}', values: 8x4 5x4}
      - {series: 'whale_coordinator_shards{state="waiting"}', values: 0x4 3x4}
    alert_rule_test:
      - {eval_time: 4m, alertname: WhaleShardsWait}
      - eval_time: 6m
        alertname: WhaleShardsWait
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 3 shards do not serve
              description: "`whale status` says what they wait for."
  - name: a server restarts quickly, and later stays away
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_servers{state="alive"}', values: 3 2 3 3 3 2x4}
      - {series: 'whale_coordinator_servers{state="away"}', values: 0 1 0 0 0 1x4}
    alert_rule_test:
      - {eval_time: 1m45s, alertname: WhaleServerAway}
      - {eval_time: 4m, alertname: WhaleServerAway}
      - eval_time: 7m
        alertname: WhaleServerAway
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 1 servers are unreachable
              description: Its shards continue with fewer replicas. Restart the server, or replace it.
  - name: a shard loses a replica
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_shard_replicas{shard="0"}', values: 3x39}
      - {series: 'whale_coordinator_shard_replicas{shard="1"}', values: 3x19 2x19}
    alert_rule_test:
      - {eval_time: 19m, alertname: WhaleReplicasMissing}
      - {eval_time: 25m, alertname: WhaleReplicasMissing}
      - eval_time: 31m
        alertname: WhaleReplicasMissing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: A shard has had fewer replicas than others for 10 minutes
  - name: replicas come to share a zone
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_shards_sharing_zone', values: 0x69 2x69}
    alert_rule_test:
      - {eval_time: 69m, alertname: WhaleReplicasShareZone}
      - {eval_time: 100m, alertname: WhaleReplicasShareZone}
      - eval_time: 131m
        alertname: WhaleReplicasShareZone
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 2 shards have several replicas in one zone
              description: They may fail together. `whale status` says how to part them.
  - name: a replica is corrupt
    interval: 1m
    input_series:
      - {series: 'whale_shard_damaged{shard="0"}', values: 0x19}
      - {series: 'whale_shard_damaged{shard="1"}', values: 0x4 1x4}
    alert_rule_test:
      - {eval_time: 4m, alertname: WhaleDamagedReplica}
      - eval_time: 7m
        alertname: WhaleDamagedReplica
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: A replica's log is damaged
              description: The replica is filled again from the others. Run `whale log verify` on its pool.
  - name: values are missing
    interval: 1m
    input_series:
      - {series: 'whale_shard_missing_values{shard="0"}', values: 0x19}
      - {series: 'whale_shard_missing_values{shard="1"}', values: 0x4 12x4}
    alert_rule_test:
      - {eval_time: 4m, alertname: WhaleValuesMissing}
      - eval_time: 6m
        alertname: WhaleValuesMissing
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Committed values are on no running server
              description: Their keys answer "unavailable". `whale status` says which servers may have them. See troubleshooting.md.
  - name: a pool fills
    interval: 1m
    input_series:
      - {series: 'whale_shard_live_ratio{shard="0"}', values: 0x19}
      - {series: 'whale_shard_live_ratio{shard="1"}', values: 0.79x9 0.81x9}
      - {series: 'whale_coordinator_shard_evicts{shard="0"}', values: 1x19}
      - {series: 'whale_coordinator_shard_evicts{shard="1"}', values: 0x19}
    alert_rule_test:
      - {eval_time: 9m, alertname: WhalePoolNearlyFull}
      - eval_time: 16m
        alertname: WhalePoolNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Live data fills more than 80 % of a pool
              description: Puts are refused from 92 % on. Delete keys, or see `whale status`, which says how to get more space.
  - name: a cache is full
    interval: 1m
    input_series:
      - {series: 'whale_shard_live_ratio{shard="0",instance="a"}', values: 0.82x19}
      - {series: 'whale_coordinator_shard_evicts{shard="0",instance="b"}', values: 1x19}
    alert_rule_test:
      - {eval_time: 16m, alertname: WhalePoolNearlyFull}
  - name: requests fail for another cause each minute
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_verdict{level="unavailable"}', values: 1 1 0x6}
      - {series: 'whale_coordinator_verdict{level="degraded"}', values: 0 0 1x6}
      - {series: 'whale_coordinator_verdict_cause{cause="forming"}', values: 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="shards_stopped"}', values: _x1 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="values_missing"}', values: _x2 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="pool_full"}', values: _x3 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="disk_hung"}', values: _x4 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="writes_stalled"}', values: _x5 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="clients_refused"}', values: _x6 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="store_unusable"}', values: _x7 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="token_removed"}', values: _x8 1 stale}
    alert_rule_test:
      - {eval_time: 1m, alertname: WhaleRequestsFail}
      - eval_time: 2m
        alertname: WhaleRequestsFail
        exp_alerts: &requests_fail
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Requests fail or wait, or are about to, or may reach the wrong cluster
              description: The first line of `whale status` names the cause. See troubleshooting.md.
      - {eval_time: 5m, alertname: WhaleRequestsFail, exp_alerts: *requests_fail}
      - {eval_time: 8m, alertname: WhaleRequestsFail, exp_alerts: *requests_fail}
  - name: only a replica is missing, and then there is only a notice
    interval: 5m
    input_series:
      - {series: 'whale_coordinator_verdict{level="degraded"}', values: 1x5 0}
      - {series: 'whale_coordinator_verdict{level="healthy"}', values: 0x5 1}
      - {series: 'whale_coordinator_verdict_cause{cause="server_unreachable"}', values: 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="server_slow"}', values: _x1 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="server_recovered"}', values: _x2 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="splitting"}', values: _x3 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="catching_up"}', values: _x4 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="replicas_missing"}', values: _x5 1 stale}
      - {series: 'whale_coordinator_verdict_cause{cause="warnings"}', values: _x6 1 stale}
    alert_rule_test:
      - {eval_time: 4m, alertname: WhaleRequestsFail}
      - {eval_time: 9m, alertname: WhaleRequestsFail}
      - {eval_time: 14m, alertname: WhaleRequestsFail}
      - {eval_time: 19m, alertname: WhaleRequestsFail}
      - {eval_time: 24m, alertname: WhaleRequestsFail}
      - {eval_time: 29m, alertname: WhaleRequestsFail}
      - {eval_time: 34m, alertname: WhaleRequestsFail}
  - name: a replica falls behind
    interval: 1m
    input_series:
      - {series: 'whale_shard_lag_seconds{shard="0"}', values: 0x19}
      - {series: 'whale_shard_lag_seconds{shard="1"}', values: 4x4 6x4}
    alert_rule_test:
      - {eval_time: 4m, alertname: WhaleReplicationLag}
      - eval_time: 7m
        alertname: WhaleReplicationLag
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: A replica is more than 5 s behind
  - name: configurations change once a minute, then ten times
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_changes_total{result="done"}', values: 0+1x29 30+10x29}
    alert_rule_test:
      - {eval_time: 29m, alertname: WhaleChangesOften}
      - eval_time: 55m
        alertname: WhaleChangesOften
        exp_alerts:
          - exp_labels: {severity: warning, result: done}
            exp_annotations:
              summary: Configurations change every few seconds
              description: A server or a connection fails again and again. The coordinator's log names the reason of each change.
  - name: a certificate has 14 days and 10 minutes left, and is renewed at minute 20
    interval: 1m
    input_series:
      - {series: 'whale_tls_expiry_timestamp_seconds{instance="a",file="cert"}', values: 1210200x19 9000000x9}
      - {series: 'whale_tls_expiry_timestamp_seconds{instance="a",file="ca"}', values: 90000000x29}
    alert_rule_test:
      - {eval_time: 9m, alertname: WhaleCertificateExpiresSoon}
      - eval_time: 16m
        alertname: WhaleCertificateExpiresSoon
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, file: cert}
            exp_annotations:
              summary: "--tls-cert of a expires within 14 days"
              description: Replace the file. Whale reads it without a restart. See security.md.
      - {eval_time: 21m, alertname: WhaleCertificateExpiresSoon}
  - name: a CA expires at minute 10
    interval: 1m
    input_series:
      - {series: 'whale_tls_expiry_timestamp_seconds{instance="a",file="cert"}', values: 9000000x19}
      - {series: 'whale_tls_expiry_timestamp_seconds{instance="a",file="ca"}', values: 600x19}
    alert_rule_test:
      - {eval_time: 9m, alertname: WhaleCertificateExpired}
      - eval_time: 11m
        alertname: WhaleCertificateExpired
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, file: ca}
            exp_annotations:
              summary: "--tls-ca of a has expired"
              description: New connections fail. Replace the file. Whale reads it without a restart.
  - name: files are replaced one by one, and later by wrong ones
    interval: 1m
    input_series:
      - {series: 'whale_tls_reload_failed{instance="a"}', values: 0 1 0x7 1x9}
    alert_rule_test:
      - {eval_time: 1m30s, alertname: WhaleCertificateFilesRefused}
      - {eval_time: 9m, alertname: WhaleCertificateFilesRefused}
      - eval_time: 16m
        alertname: WhaleCertificateFilesRefused
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: a cannot use its TLS files
              description: The process keeps its earlier certificates, and would not start again. Its log names the cause.
  - name: from minute 5, a link and the name servers fail
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_failed_links', values: 0x4 2x5}
      - {series: 'whale_network_trouble{instance="a",cause="name_service"}', values: 0x4 1x5}
      - {series: 'whale_network_trouble{instance="a",cause="client_path"}', values: 0x10}
    alert_rule_test:
      - {eval_time: 5m, alertname: WhaleLinkFailed}
      - {eval_time: 5m, alertname: WhaleNetworkTrouble}
      - eval_time: 7m
        alertname: WhaleLinkFailed
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Running servers cannot reach each other
              description: "`whale status` names the servers and the reason, such as a firewall or a small MTU."
      - eval_time: 7m
        alertname: WhaleNetworkTrouble
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, cause: name_service}
            exp_annotations:
              summary: "a has network trouble: name_service"
              description: The server's log names the cause and the fix. See troubleshooting.md.
  - name: from minute 2, the file of tokens is broken
    interval: 1m
    input_series:
      - {series: 'whale_tokens_reload_failed{instance="a"}', values: 0 0 1x9}
    alert_rule_test:
      - {eval_time: 3m, alertname: WhaleTokenFileRefused}
      - eval_time: 9m
        alertname: WhaleTokenFileRefused
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: a cannot use its file of tokens
              description: The process keeps its earlier tokens, and would not start again. Its log names the cause.
  - name: from minute 5, a token is removed, a log is blocked, and the store has trouble
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_removed_token_servers{instance="a"}', values: 0x4 3x5}
      - {series: 'whale_log_dropped_lines_total{instance="a"}', values: 0x4 7x5}
      - {series: 'whale_coordinator_store_unusable{instance="a"}', values: 0x4 1x5}
      - {series: 'whale_coordinator_store_nearly_full{instance="a"}', values: 0x4 1x5}
    alert_rule_test:
      - {eval_time: 6m, alertname: WhaleServerTokenRemoved}
      - {eval_time: 4m, alertname: WhaleLogDropsLines}
      - {eval_time: 5m, alertname: WhaleStoreUnusable}
      - {eval_time: 5m, alertname: WhaleStoreNearlyFull}
      - eval_time: 8m
        alertname: WhaleServerTokenRemoved
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Servers use a token that was removed
              description: No revocation takes effect meanwhile. `whale status` names them.
      - eval_time: 8m
        alertname: WhaleLogDropsLines
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: a drops lines of its log
              description: Nobody reads its standard error, or the log's disk is full.
      - eval_time: 8m
        alertname: WhaleStoreUnusable
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The configuration store hangs or takes no writes
              description: No failover is possible. `whale status` names the cause.
      - eval_time: 8m
        alertname: WhaleStoreNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The disk of the configuration store is nearly full
              description: Free some space. Once the store has used its reserve, no failover is possible.
  - name: from minute 5, the coordinator at a is gone
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_peer_up{address="a"}', values: 1x4 0x5}
    alert_rule_test:
      - {eval_time: 6m, alertname: WhaleCoordinatorGone}
      - eval_time: 8m
        alertname: WhaleCoordinatorGone
        exp_alerts:
          - exp_labels: {severity: warning, address: a}
            exp_annotations:
              summary: The coordinator at a is gone
              description: Start it, or read its log. It may be unable to reach the store.
  - name: from minute 5, a member of etcd is down
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_store_members_down', values: 0x4 1x5}
    alert_rule_test:
      - {eval_time: 6m, alertname: WhaleStoreMemberDown}
      - eval_time: 8m
        alertname: WhaleStoreMemberDown
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: A member of etcd is down
              description: Start it, or replace it if it has lost its data. See operations.md.
  - name: from minute 5, an etcd of one member serves several hosts
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_store_has_one_member', values: 0x4 1x5}
    alert_rule_test:
      - {eval_time: 6m, alertname: WhaleStoreHasOneMember}
      - eval_time: 8m
        alertname: WhaleStoreHasOneMember
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: An etcd of one member serves several hosts
              description: No failover is possible without its host. Add two members.
  - name: from minute 5, coordinators use different stores
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_stores_differ', values: 0x4 1x5}
    alert_rule_test:
      - {eval_time: 6m, alertname: WhaleStoresDiffer}
      - eval_time: 8m
        alertname: WhaleStoresDiffer
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Coordinators use different stores
              description: They cannot replace each other. `whale status` names them.
  - name: a revocation never reaches one coordinator
    interval: 1m
    input_series:
      - {series: 'whale_coordinator_tokens_differ', values: 0x4 1x15}
    alert_rule_test:
      - {eval_time: 14m, alertname: WhaleTokensDiffer}
      - eval_time: 16m
        alertname: WhaleTokensDiffer
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Coordinators accept different tokens
              description: A revoked token may work again under the next leader. `whale status` names the coordinators.
