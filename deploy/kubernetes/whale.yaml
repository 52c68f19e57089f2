# A cluster that survives the loss of any node: three servers, and three coordinators
# with etcd beside them. All connections between pods use TLS. Needs Kubernetes 1.31
# and at least three nodes.
#
#   deploy/make_access.sh access whale-{1..9}.whale whale-coordinator-{1..3}.whale-coordinator
#   mv access/ca-key.pem .
#   kubectl create secret generic whale-access --from-file=access
#   kubectl apply -f deploy/kubernetes/whale.yaml
#   kubectl exec whale-1 -- whale status
#
# Replace the image `whale` by the name under which your registry has it.
#
# Prefer the Helm chart (docs/kubernetes.md). This cluster serves only its own namespace, its
# restarts wait for DNS, and an etcd member that loses its volume must be replaced by hand.
# To add server 4, set the replicas of the StatefulSet `whale` to 4, and run
# `whale admin add-server 4`. To upgrade, use `kubectl set image` on that StatefulSet, then on
# both containers of `whale-coordinator`; `kubectl rollout undo` rolls back.
apiVersion: v1
kind: Service
metadata:
  name: whale
  labels: {app: whale}
spec:
  # No address of its own: clients reach each server by its pod's name. They must do
  # so before the server is ready, since servers become ready together.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: whale}
  ports:
    - {name: data, port: 7411}
    - {name: http, port: 7410}
---
apiVersion: v1
kind: Service
metadata:
  name: whale-coordinator
  labels: {app: whale-coordinator}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: whale-coordinator}
  ports:
    - {name: control, port: 7400}
    - {name: http, port: 7409}
    - {name: etcd, port: 2380}
---
# What all processes have in common. Each key is a flag of `whale`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: whale
data:
  whale.toml: |
    tls-ca = "/etc/whale/access/ca.pem"
    tls-cert = "/etc/whale/access/cert.pem"
    tls-key = "/etc/whale/access/key.pem"
    cluster = ["whale-coordinator-1.whale-coordinator:7400", "whale-coordinator-2.whale-coordinator:7400", "whale-coordinator-3.whale-coordinator:7400"]
    token-file = "/etc/whale/access/admin.token"
    http-host = "0.0.0.0"

    [coordinator]
    store = "etcd:http://127.0.0.1:2379"
    host = "0.0.0.0"
    tokens = "/etc/whale/access/tokens"
    http-port = 7409

    [serve]
    coordinator = ["whale-coordinator-1.whale-coordinator:7400", "whale-coordinator-2.whale-coordinator:7400", "whale-coordinator-3.whale-coordinator:7400"]
    token-file = "/etc/whale/access/server.token"
    http-port = 7410
    pool-bytes = "4GiB"
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: whale
  labels: {app: whale}
spec:
  serviceName: whale
  replicas: 3
  # Pod whale-1 has server 1.
  ordinals: {start: 1}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: whale}
  template:
    metadata:
      labels: {app: whale}
    spec:
      enableServiceLinks: false
      # On SIGTERM, the server hands its shards over and closes its pool.
      terminationGracePeriodSeconds: 60
      securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: whale}
      containers:
        - name: server
          image: whale
          args:
            - serve
            - --id=$(POD_INDEX)
            - --dir=/var/lib/whale
            - --fabric-listen=0.0.0.0:7411
            - --fabric-advertise=$(POD_NAME).whale
          env:
            - {name: WHALE_CONFIG, value: /etc/whale/config/whale.toml}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: data, containerPort: 7411}
            - {name: http, containerPort: 7410}
          # A server reads its pool before it answers.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 3
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            timeoutSeconds: 3
          # The pool is in memory, and on the volume.
          resources:
            requests: {cpu: "1", memory: 6Gi}
            limits: {memory: 6Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/whale}
            - {name: config, mountPath: /etc/whale/config}
            - {name: access, mountPath: /etc/whale/access}
      volumes:
        - name: config
          configMap: {name: whale}
        - name: access
          secret: {secretName: whale-access, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 5Gi}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: whale-coordinator
  labels: {app: whale-coordinator}
spec:
  serviceName: whale-coordinator
  replicas: 3
  ordinals: {start: 1}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: whale-coordinator}
  template:
    metadata:
      labels: {app: whale-coordinator}
    spec:
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: whale-coordinator}
      containers:
        - name: coordinator
          image: whale
          args: [coordinator, "--advertise=$(POD_NAME).whale-coordinator:7400"]
          env:
            - {name: WHALE_CONFIG, value: /etc/whale/config/whale.toml}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - {name: control, containerPort: 7400}
            - {name: http, containerPort: 7409}
          # One coordinator leads. The others are healthy, but /readyz says no.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 3
          volumeMounts:
            - {name: config, mountPath: /etc/whale/config}
            - {name: access, mountPath: /etc/whale/access}
        - name: etcd
          image: whale
          command: [etcd]
          args:
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/whale/etcd
            - --heartbeat-interval=50
            - --election-timeout=500
            - --pre-vote=true
            - --listen-peer-urls=https://0.0.0.0:2380
            - --initial-advertise-peer-urls=https://$(POD_NAME).whale-coordinator:2380
            - --initial-cluster=whale-coordinator-1=https://whale-coordinator-1.whale-coordinator:2380,whale-coordinator-2=https://whale-coordinator-2.whale-coordinator:2380,whale-coordinator-3=https://whale-coordinator-3.whale-coordinator:2380
            - --peer-trusted-ca-file=/etc/whale/access/ca.pem
            - --peer-cert-file=/etc/whale/access/cert.pem
            - --peer-key-file=/etc/whale/access/key.pem
            - --peer-client-cert-auth
            - --auto-compaction-retention=1h
            - --listen-metrics-urls=http://0.0.0.0:2381
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - {name: etcd, containerPort: 2380}
            - {name: etcd-http, containerPort: 2381}
          # An update replaces the next pod when this member is back.
          readinessProbe:
            httpGet: {path: /health, port: etcd-http}
            timeoutSeconds: 3
          volumeMounts:
            - {name: data, mountPath: /var/lib/whale}
            - {name: access, mountPath: /etc/whale/access}
      volumes:
        - name: config
          configMap: {name: whale}
        - name: access
          secret: {secretName: whale-access, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: whale
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: whale}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: whale-coordinator
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: whale-coordinator}
