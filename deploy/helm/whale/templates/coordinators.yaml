{{- $name := print (include "whale.name" .) "-coordinator" }}
{{- $labels := include "whale.labels" (list . "coordinator") }}
{{- $pod := dict "root" . "component" "coordinator" "token" "tokens" "account" "coordinator" "offline" .Values.etcd.endpoints }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  selector: {{ $labels }}
  ports: [{name: control, port: 7400}, {name: http, port: 7409}]
{{- range until (int .Values.coordinators) }}
---
# Its IP outlives the pod, so no cache of DNS can delay the way to a coordinator.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ add1 . }}
  labels: {{ $labels }}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-{{ add1 . }}}
  ports: [{name: control, port: 7400}, {name: http, port: 7409}]
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.coordinators }}
  ordinals: {start: 1}
  podManagementPolicy: Parallel
  selector: {matchLabels: {{ $labels }}}
  template:
    {{- include "whale.pod" $pod | nindent 4 }}
      containers:
        {{- include "whale.container" $pod | nindent 8 }}
            {{- if .Values.restore.claim }}
            # From files/version.sh.
            - name: WHALE_FIRST_VERSION
              valueFrom: {configMapKeyRef: {name: {{ include "whale.name" . }}-restore, key: first-version, optional: true}}
            {{- end }}
          args:
            {{- include "whale.coordinatorArgs" . | nindent 12 }}
          ports: [{name: control, containerPort: 7400}, {name: http, containerPort: 7409}]
          # /healthz does not depend on the store. /readyz is only true of the leader.
          livenessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 3, failureThreshold: 6}
          # The delay gives its service time to get a route, before an upgrade stops the next pod.
          readinessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 3, periodSeconds: 2, initialDelaySeconds: 5}
          resources: {{ toJson .Values.coordinator.resources }}
---
{{ include "whale.budget" $pod }}
