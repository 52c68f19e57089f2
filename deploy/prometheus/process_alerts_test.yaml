# As alerts_test.yaml, for processes that are down or not ready.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: Whale's processes are missed in any job, and other programs are not
    interval: 1m
    input_series:
      - {series: 'up{job="whale",instance="never-started"}', values: 0x15 1}
      - {series: 'up{job="whale",instance="restarted"}', values: 1x12 0 0 0 1}
      - {series: 'up{job="db/kv",instance="pod",app_kubernetes_io_name="whale"}', values: 0x15 stale}
      - {series: 'up{job="all",instance="gateway"}', values: 1 0x14 1}
      - {series: 'whale_log_dropped_lines_total{job="all",instance="gateway"}', values: 0 stale}
      - {series: 'up{job="all",instance="other-program"}', values: 1 0x15}
    alert_rule_test:
      - {eval_time: 4m, alertname: WhaleProcessDown}
      - eval_time: 15m
        alertname: WhaleProcessDown
        exp_alerts:
          - exp_labels: {severity: warning, job: whale, instance: never-started}
            exp_annotations:
              summary: never-started is down, or cannot be scraped
              description: Start the process, or read its log. If it was retired, remove the target.
          - exp_labels: {severity: warning, job: db/kv, instance: pod}
            exp_annotations:
              summary: pod is down, or cannot be scraped
              description: Start the process, or read its log. If it was retired, remove the target.
          - exp_labels: {severity: warning, job: all, instance: gateway}
            exp_annotations:
              summary: gateway is down, or cannot be scraped
              description: Start the process, or read its log. If it was retired, remove the target.
      - {eval_time: 16m, alertname: WhaleProcessDown}
  - name: one gateway is cut off, while another starts
    interval: 1m
    input_series:
      - {series: 'whale_gateway_ready{instance="a"}', values: 1 0 0 1}
      - {series: 'whale_gateway_ready{instance="b"}', values: _ _ 0 1}
    alert_rule_test:
      - eval_time: 2m
        alertname: WhaleGatewayNotReady
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: The gateway at a cannot serve
              description: Its /readyz says why. Check the network between it and the servers.
      - {eval_time: 3m, alertname: WhaleGatewayNotReady}
