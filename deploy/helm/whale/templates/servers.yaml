{{- $name := include "whale.name" . }}
{{- $labels := include "whale.labels" (list . "server") }}
{{- $pod := dict "root" . "component" "server" "token" "server" "account" "server" "offline" (not .Values.zoneLabel) }}
{{- $memory := .Values.server.memory | default (print (include "whale.peakMib" .) "Mi") }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  # Servers become ready together, so they need their names before.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports: [{name: data, port: 7411}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
  annotations: {whale-change: {{ include "whale.change" . }}}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.servers }}
  # A pod's number is its server's id.
  ordinals: {start: 1}
  podManagementPolicy: Parallel
  selector: {matchLabels: {{ $labels }}}
  template:
    {{- include "whale.pod" $pod | nindent 4 }}
      terminationGracePeriodSeconds: 60
      {{- $env := dict "WORKERS" (include "whale.workers" .) "ADMISSION_SECONDS" 600 }}
      {{- $init := dict "component" "admission" "scripts" "admission.sh" "env" $env }}
      {{- with .Values.zoneLabel }}
      {{- /* In one container, since each further one delays a restart. */}}
      {{- $init = dict "component" "zone" "scripts" "zone.sh admission.sh" "env" (set $env "LABEL" .) }}
      {{- end }}
      initContainers:
        {{- include "whale.container" (merge $init (dict "root" . "token" "server" "claim" "data")) | nindent 8 }}
      containers:
        {{- include "whale.container" $pod | nindent 8 }}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          args:
            {{- include "whale.serverArgs" . | nindent 12 }}
          ports: [{name: data, containerPort: 7411}, {name: http, containerPort: 7410}]
          # A server writes or reads its whole pool before it replies.
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 1, failureThreshold: 3600}
          livenessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 3, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, timeoutSeconds: 3, periodSeconds: 1, successThreshold: 2}
          resources:
            requests: {cpu: {{ quote .Values.server.cpu }}, memory: {{ $memory }}}
            limits: {memory: {{ $memory }}{{ with .Values.rdma.resource }}, {{ quote . }}: 1{{ end }}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ include "whale.volumeMib" . }}Mi}
---
{{ include "whale.budget" $pod }}
