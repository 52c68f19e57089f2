{{- $name := include "whale.name" . }}
{{- $labels := include "whale.labels" (list . "server") }}
{{- $pod := dict "root" . "component" "server" "token" "server" "account" (and .Values.zoneLabel "server") }}
{{- $host := printf "$(POD).%s.%s" $name (include "whale.domain" .) }}
{{- $pool := include "whale.mib" .Values.poolSize }}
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
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.servers }}
  # A pod's number is its server's id.
  ordinals: {start: 1}
  podManagementPolicy: Parallel
  selector: {matchLabels: {{ $labels }}}
  template:
    {{- include "whale.pod" $pod | nindent 4 }}
      {{- include "whale.spread" $pod | nindent 6 }}
      terminationGracePeriodSeconds: 60
      {{- with .Values.zoneLabel }}
      initContainers:
        {{- include "whale.container" (dict "root" $ "component" "zone" "script" "zone.sh") | nindent 8 }}
            - {name: LABEL, value: {{ quote . }}}
      {{- end }}
      containers:
        {{- include "whale.container" $pod | nindent 8 }}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          args:
            - serve
            - --id=$(POD_INDEX)
            - --dir=/var/lib/whale/server
            - --domain={{ ternary "pmem" "disk" .Values.storage.dax }}
            - --pool-bytes={{ $pool }}MiB
            {{- with include "whale.scanMib" . }}
            - --scan-memory-bytes={{ . }}MiB
            {{- end }}
            - --shards={{ .Values.shards }}
            - --coordinator=$(WHALE_CLUSTER)
            - --http-host=0.0.0.0
            {{- if .Values.zoneLabel }}
            - --config=/tmp/zone.toml
            {{- end }}
            {{- if .Values.rdma.resource }}
            - --fabric=verbs+tcp
            - --fabric-listen={{ $host }}:7412
            - --fabric-listen-clients=0.0.0.0:7411
            - --fabric-advertise-clients={{ $host }}
            {{- else }}
            - --fabric-listen=0.0.0.0:7411
            - --fabric-advertise={{ $host }}
            - --fabric-ip=$(POD_IP)
            {{- end }}
            {{- range .Values.server.extraArgs }}
            - {{ quote . }}
            {{- end }}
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
