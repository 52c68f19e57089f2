# As backup_alerts_test.yaml, for cases that span weeks.
rule_files: [alerts.yaml]
evaluation_interval: 6h
tests:
  - name: the host of the backups is lost for 20 days, beside one that had disabled its own
    interval: 1d
    input_series:
      - {series: 'whale_backup_scheduled{instance="a"}', values: 1 stale}
      - {series: 'whale_backup_last_complete_timestamp_seconds{instance="a"}', values: 0 stale}
      - {series: 'whale_backup_scheduled{instance="b"}', values: 0x19 1}
      - {series: 'whale_backup_last_complete_timestamp_seconds{instance="b"}', values: 0x19 1728000}
    alert_rule_test:
      - eval_time: 19d
        alertname: WhaleBackupOld
        exp_alerts: &backup_old
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The last complete backup is over 4 hours old, or there is none
              description: Run `journalctl -u whale-backup` on the host that makes them. See troubleshooting.md.
      - {eval_time: 20d, alertname: WhaleBackupOld}
  - name: an alert that has ended because the backups were disabled does not return
    interval: 1d
    input_series:
      - {series: 'whale_backup_scheduled', values: 1 1 0x18}
      - {series: 'whale_backup_last_complete_timestamp_seconds', values: 0x20}
    alert_rule_test:
      - {eval_time: 2d, alertname: WhaleBackupOld}
      - {eval_time: 19d, alertname: WhaleBackupOld}
  - name: another host makes backups for a day, and then they are disabled for good
    interval: 6h
    input_series:
      - {series: 'whale_backup_scheduled{instance="a"}', values: 1 stale}
      - {series: 'whale_backup_last_complete_timestamp_seconds{instance="a"}', values: 0 stale}
      - {series: 'whale_backup_scheduled{instance="b"}', values: _ 1x4 0x74}
      - {series: 'whale_backup_last_complete_timestamp_seconds{instance="b"}', values: _ 21600+21600x4 108000x74}
    alert_rule_test:
      - {eval_time: 13d, alertname: WhaleBackupOld, exp_alerts: *backup_old}
      - {eval_time: 19d, alertname: WhaleBackupOld}
