{{- if .Values.gateway.enabled }}
{{- $name := print (include "whale.name" .) "-redis" }}
{{- $labels := include "whale.labels" (list . "gateway") }}
{{- /* Its clients bring their own tokens. */}}
{{- $pod := dict "root" . "component" "gateway" "token" "read-only" }}
{{- $_ := set $pod "env" (dict "WHALE_SENTINEL_PORT" "26379") }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  selector: {{ $labels }}
  ports: [{name: redis, port: 6379}, {name: sentinel, port: 26379}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  replicas: {{ .Values.gateway.replicas }}
  selector: {matchLabels: {{ $labels }}}
  template:
    {{- include "whale.pod" $pod | nindent 4 }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {{ $labels }}}
          matchLabelKeys: [pod-template-hash]
      containers:
        {{- include "whale.container" $pod | nindent 8 }}
          args:
            - redis
            - --host=0.0.0.0
            - {{ ternary "--tls" "--allow-plaintext" .Values.gateway.tls }}
            - --share-scripts
            - --sentinel-advertise={{ $name }}.{{ include "whale.ownDomain" . }}
            - --metrics-host=0.0.0.0
            - --metrics-port=7408
            {{- range .Values.gateway.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: sentinel, containerPort: 26379}
            - {name: http, containerPort: 7408}
          livenessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 3, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, timeoutSeconds: 3, periodSeconds: 2}
          # Until the service sends no new clients here.
          lifecycle: {preStop: {sleep: {seconds: 3}}}
          resources: {{ toJson .Values.gateway.resources }}
---
{{ include "whale.budget" $pod }}
{{- end }}
