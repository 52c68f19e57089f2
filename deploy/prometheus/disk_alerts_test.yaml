# As alerts_test.yaml. A disk in use has 1000 syncs a minute, so its sum grows by their time in ms.
rule_files: [alerts.yaml]
tests:
  - name: one disk is slow, and is repaired
    interval: 1m
    input_series:
      - {series: 'whale_disk_sync_seconds_sum{instance="a"}', values: 0+1x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a"}', values: 0+1000x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b"}', values: 0+15x15 226+1x14}
      - {series: 'whale_disk_sync_seconds_count{instance="b"}', values: 0+1000x30}
    alert_rule_test:
      - eval_time: 15m
        alertname: WhaleDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: The disk of b is over four times slower than another
              description: Writes wait for the slowest replica. Check or replace that disk.
      - {eval_time: 25m, alertname: WhaleDiskSlow}
  - name: all are slow, beside an idle one
    interval: 1m
    input_series:
      - {series: 'whale_disk_sync_seconds_sum{instance="a"}', values: 0+15x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a"}', values: 0+1000x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b"}', values: 0+20x30}
      - {series: 'whale_disk_sync_seconds_count{instance="b"}', values: 0+1000x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="c"}', values: 0+0.001x30}
      - {series: 'whale_disk_sync_seconds_count{instance="c"}', values: 0+1x30}
    alert_rule_test:
      - {eval_time: 25m, alertname: WhaleDiskSlow}
  - name: unequal disks are all fast
    interval: 1m
    input_series:
      - {series: 'whale_disk_sync_seconds_sum{instance="a"}', values: 0+0.1x30}
      - {series: 'whale_disk_sync_seconds_count{instance="a"}', values: 0+1000x30}
      - {series: 'whale_disk_sync_seconds_sum{instance="b"}', values: 0+2x30}
      - {series: 'whale_disk_sync_seconds_count{instance="b"}', values: 0+1000x30}
    alert_rule_test:
      - {eval_time: 25m, alertname: WhaleDiskSlow}
