# The image that deploy/Dockerfile makes, with its tag, as the nodes can pull it.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# An upgrade or rollback moves the data before it removes a server.
servers: 3
# For moving it, in all. Give Helm a longer --timeout than this.
drainTimeoutSeconds: 240
coordinators: 3
# For a trial: lets the pods share a node.
oneNode: false

# Of each server, in Mi or Gi. Memory and volume follow from it.
poolSize: 1Gi

# These count only when the cluster is formed. Later, use `whale admin`.
replicas: 3
shards: 3
keyTags: false
# `leased` is faster, but a paused VM may then serve an old value.
reads: confirmed

server:
  cpu: 500m
  # The max number of keys on one server, for its memory. 0: 12 million.
  keys: 0
  # Default: one and a half times the pool, 22 bytes per key, and 256Mi.
  # With less, ordered scans get less.
  memory: ""
  # Flags of `whale serve`, such as [--spin=0us].
  extraArgs: []
coordinator:
  resources: {requests: {cpu: 50m, memory: 128Mi}}
  extraArgs: []

storage:
  # Default: that of the Kubernetes cluster.
  className: ""
  # Default: the pool, plus a tenth and 512Mi. More lets the pool grow by an upgrade alone.
  size: ""
  # Untested: the volumes are persistent memory, mounted with DAX.
  dax: false

# The label of nodes that names their zone. A node without it is a zone of its own.
# Reading it needs a ClusterRole; "" does without.
zoneLabel: topology.kubernetes.io/zone
clusterDomain: cluster.local

tls:
  # Your own Secret with ca.crt, tls.crt and tls.key, as cert-manager writes it.
  existingSecret: ""
  # Further DNS names of the certificate.
  extraNames: []
tokens:
  # Your own Secret with the keys read-only, read-write, server and admin, and with
  # `tokens`, which has a line "ROLE TOKEN" for each.
  existingSecret: ""
rbac:
  # false: bind your own roles to the chart's service accounts.
  create: true

etcd:
  # An etcd of your own as the store, such as [https://etcd-1:2379]. With https, it must
  # use the CA of the cluster.
  endpoints: []

gateway:
  enabled: false
  replicas: 2
  # Clients then need a certificate of the cluster's CA.
  tls: true
  resources: {requests: {cpu: 100m, memory: 384Mi}}
  extraArgs: []

backup:
  # An existing PersistentVolumeClaim. It turns the CronJob on.
  claim: ""
  schedule: "0 3 * * *"
  # On the claim. Backups in one directory build on each other.
  directory: whale
restore:
  # An existing claim, whose newest backup `helm install` restores.
  claim: ""
  directory: whale

monitoring:
  # A PodMonitor for the Prometheus Operator.
  enabled: false
  labels: {}

rdma:
  # Untested: the resource of a device plugin, such as rdma/hca. Servers then use RDMA
  # among themselves, and get IPC_LOCK, which Pod Security `restricted` refuses.
  resource: ""

# For all pods.
podAnnotations: {}
nodeSelector: {}
tolerations: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
