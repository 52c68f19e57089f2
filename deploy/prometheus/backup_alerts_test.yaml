# As alerts_test.yaml. These cases span hours, which would take long at its interval.
rule_files: [alerts.yaml]
evaluation_interval: 30m
tests:
  - name: no backup completes, until the operator disables them
    interval: 1h
    input_series:
      - {series: 'whale_backup_scheduled', values: 1x5 0}
      - {series: 'whale_backup_last_complete_timestamp_seconds', values: 0x6}
    alert_rule_test:
      - eval_time: 5h
        alertname: WhaleBackupOld
        exp_alerts: &backup_old
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The last complete backup is over 4 hours old, or there is none
              description: Run `journalctl -u whale-backup` on the host that makes them. See troubleshooting.md.
      - {eval_time: 6h, alertname: WhaleBackupOld}
  - name: the host of the backups is lost after an hour, and later another takes over
    interval: 1h
    input_series:
      - {series: 'whale_backup_scheduled{instance="a"}', values: 1 1 stale}
      - {series: 'whale_backup_last_complete_timestamp_seconds{instance="a"}', values: 0 3600 stale}
      - {series: 'whale_backup_scheduled{instance="b"}', values: _x6 1}
      - {series: 'whale_backup_last_complete_timestamp_seconds{instance="b"}', values: _x6 21600}
    alert_rule_test:
      - {eval_time: 4h30m, alertname: WhaleBackupOld}
      - {eval_time: 5h30m, alertname: WhaleBackupOld, exp_alerts: *backup_old}
      - {eval_time: 6h, alertname: WhaleBackupOld}
