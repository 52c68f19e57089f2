{{- if .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "whale.name" . }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: whale, app.kubernetes.io/instance: {{ quote .Release.Name }}}
  # By this label, WhaleProcessDown also knows a pod that has never started.
  podTargetLabels: [app.kubernetes.io/name]
  podMetricsEndpoints: [{port: http}]
{{- end }}
