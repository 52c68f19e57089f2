# As alerts_test.yaml. A disk in use has 1000 syncs a minute, so its sum grows by their time in ms.
rule_files: [alerts.yaml]
tests:
  - name: one disk is slow, and is repaired
    interval: 1m
    input_series:
      - {series: 'whale_disk_sync_seconds_sum{instance="a"}', values: 0+1x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="a",shard="0"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b"}', values: 0+15x15 226+1x14}
      - {series: 'whale_disk_sync_seconds_count{instance="b"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="b",shard="0"}', values: 1x30}
    alert_rule_test:
      - eval_time: 15m
        alertname: WhaleDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: The disk of b is over four times slower than another
              description: Writes wait for it, unless the policy is --syncs majority. Check or replace that disk.
      - {eval_time: 25m, alertname: WhaleDiskSlow}
  - name: all are slow, beside an idle one
    interval: 1m
    input_series:
      - {series: 'whale_disk_sync_seconds_sum{instance="a"}', values: 0+15x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="a",shard="0"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b"}', values: 0+20x30}
      - {series: 'whale_disk_sync_seconds_count{instance="b"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="b",shard="0"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="c"}', values: 0+0.001x30}
      - {series: 'whale_disk_sync_seconds_count{instance="c"}', values: 0+1x30}
      - {series: 'whale_shard_active{instance="c",shard="0"}', values: 1x30}
    alert_rule_test:
      - {eval_time: 25m, alertname: WhaleDiskSlow}
  - name: unequal disks are all fast
    interval: 1m
    input_series:
      - {series: 'whale_disk_sync_seconds_sum{instance="a"}', values: 0+0.1x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="a",shard="0"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b"}', values: 0+2x30}
      - {series: 'whale_disk_sync_seconds_count{instance="b"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="b",shard="0"}', values: 1x30}
    alert_rule_test:
      - {eval_time: 25m, alertname: WhaleDiskSlow}
  - name: the first worker of each host has large values, and only the disk of c is slow
    interval: 1m
    input_series:
      - {series: 'whale_disk_sync_seconds_sum{instance="a",server="101"}', values: 0+9x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a",server="101"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="a",server="101",shard="0"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="a",server="102"}', values: 0+1x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a",server="102"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="a",server="102",shard="1"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b",server="201"}', values: 0+9x30}
      - {series: 'whale_disk_sync_seconds_count{instance="b",server="201"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="b",server="201",shard="0"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b",server="202"}', values: 0+1x30}
      - {series: 'whale_disk_sync_seconds_count{instance="b",server="202"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="b",server="202",shard="1"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="c",server="301"}', values: 0+23x30}
      - {series: 'whale_disk_sync_seconds_count{instance="c",server="301"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="c",server="301",shard="0"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="c",server="302"}', values: 0+15x30}
      - {series: 'whale_disk_sync_seconds_count{instance="c",server="302"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="c",server="302",shard="1"}', values: 1x30}
    alert_rule_test:
      - eval_time: 25m
        alertname: WhaleDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: c}
            exp_annotations:
              summary: The disk of c is over four times slower than another
              description: Writes wait for it, unless the policy is --syncs majority. Check or replace that disk.
  - name: shard 0 has large values, and is not on c
    interval: 1m
    input_series:
      - {series: 'whale_disk_sync_seconds_sum{instance="a"}', values: 0+9x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="a",shard="0"}', values: 1x30}
      - {series: 'whale_shard_active{instance="a",shard="1"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b"}', values: 0+9x30}
      - {series: 'whale_disk_sync_seconds_count{instance="b"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="b",shard="0"}', values: 1x30}
      - {series: 'whale_shard_active{instance="b",shard="2"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="c"}', values: 0+1x30}
      - {series: 'whale_disk_sync_seconds_count{instance="c"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="c",shard="1"}', values: 1x30}
      - {series: 'whale_shard_active{instance="c",shard="2"}', values: 1x30}
    alert_rule_test:
      - {eval_time: 25m, alertname: WhaleDiskSlow}
  - name: b copies another shard
    interval: 1m
    input_series:
      - {series: 'whale_disk_sync_seconds_sum{instance="a"}', values: 0+1x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="a",shard="0"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b"}', values: 0+9x30}
      - {series: 'whale_disk_sync_seconds_count{instance="b"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="b",shard="0"}', values: 1x30}
      - {series: 'whale_copied_bytes_total{instance="b"}', values: 0+1000000000x30}
    alert_rule_test:
      - {eval_time: 25m, alertname: WhaleDiskSlow}
  - name: the slow disk also has a shard whose other replicas are idle
    interval: 1m
    input_series:
      - {series: 'whale_disk_sync_seconds_sum{instance="a"}', values: 0+1x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="a",shard="0"}', values: 1x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b"}', values: 0+15x30}
      - {series: 'whale_disk_sync_seconds_count{instance="b"}', values: 0+1000x30}
      - {series: 'whale_shard_active{instance="b",shard="0"}', values: 1x30}
      - {series: 'whale_shard_active{instance="b",shard="1"}', values: 1x30}
    alert_rule_test:
      - eval_time: 25m
        alertname: WhaleDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: The disk of b is over four times slower than another
              description: Writes wait for it, unless the policy is --syncs majority. Check or replace that disk.
