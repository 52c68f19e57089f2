{{- /* After --reuse-values, a release of an older chart does not have this value. */}}
{{- $hours := dig "alertAfterHours" 36 .Values.backup | int }}
{{- /* Some collectors know only PodMonitor. There, this object would fail the upgrade. */}}
{{- $kinds := .Capabilities.APIVersions }}
{{- $refused := and ($kinds.Has "monitoring.coreos.com/v1/PodMonitor")
      (not ($kinds.Has "monitoring.coreos.com/v1/PrometheusRule")) }}
{{- if and .Values.monitoring.enabled .Values.backup.claim $hours (not $refused) }}
{{- $name := print (include "whale.name" .) "-backup" }}
{{- $job := printf "{namespace=%q, cronjob=%q}" .Release.Namespace $name }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  groups:
    - name: {{ $name }}
      rules:
        - alert: WhaleBackupJobOld
          # With absent(), it also fires if the CronJob or its metrics are gone.
          expr: >-
            absent(time() - (max(kube_cronjob_status_last_successful_time{{ $job }})
            or max(kube_cronjob_created{{ $job }})) < {{ $hours }} * 3600)
          for: 1h
          labels: {severity: critical, namespace: {{ quote .Release.Namespace }}, cronjob: {{ $name }}}
          annotations:
            summary: No backup is known to have succeeded in {{ $hours }} hours
            description: Read the log of the CronJob's last Job. If that has succeeded, check kube-state-metrics.
{{- end }}
