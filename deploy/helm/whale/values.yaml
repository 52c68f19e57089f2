# values.schema.json gives each value a class, which says what an upgrade does with a change:
# `changeable` is applied; `checked` is refused before any pod stops if the cluster cannot follow;
# `passed` goes to Kubernetes or to `whale` as it is.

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
# Lets one upgrade of a degraded cluster proceed. The refusal prints the code to give.
allowDegraded: ""

# Of each server, in Mi or Gi. Memory and volume follow from it. It cannot shrink.
poolSize: 1Gi

# Of each shard. An upgrade changes it with `whale admin set-replicas`.
replicas: 3
# Both are fixed at the first install. If they are unset, an existing release keeps its own.
# A new one then gets key tags, and one shard, or three for each of several `server.workers`.
# To get more shards later, use `whale admin split`.
shards: null
keyTags: null
# `auto`, `leased` or `confirmed`; see docs/guarantees.md. If it is unset, a new cluster gets `auto`,
# and an existing one keeps its own. To change it, first run `whale admin set-policy --reads`.
reads: null
# With `majority`, writes do not wait for the slowest disk; see docs/durability.md.
# To change it, first run `whale admin set-policy --syncs`.
syncs: all

server:
  # Servers in each pod, each with a core and a pool of its own. Fixed at the first install.
  workers: 1
  # Of the pod, as is `memory`.
  cpu: 500m
  # The max number of keys on one server, for its memory. 0: 12 million.
  keys: 0
  # Default: one and a half times the pool, 22 bytes per key, and 256Mi, for each worker.
  # With less, ordered scans get less.
  memory: ""
  # Flags of `whale serve`, such as [--spin=0us].
  extraArgs: []
coordinator:
  resources: {requests: {cpu: 50m, memory: 128Mi}}
  extraArgs: []
jobs:
  # Of the hooks, `helm test` and the servers' init container.
  resources: {requests: {cpu: 10m, memory: 64Mi}}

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
  # false: bind your own roles to the chart's service accounts. They need the rules of
  # templates/accounts.yaml.
  create: true

etcd:
  # An etcd of your own as the store, such as [https://etcd-1:2379]. With https, it must
  # use the CA of the cluster. The store is fixed at the first install: a new list must share an
  # endpoint with the old one.
  endpoints: []

gateway:
  enabled: false
  replicas: 2
  # Clients then need a certificate of the cluster's CA, unless extraArgs has --no-client-cert.
  tls: true
  resources: {requests: {cpu: 100m, memory: 384Mi}}
  extraArgs: []

backup:
  # An existing PersistentVolumeClaim. It turns the CronJob on.
  claim: ""
  schedule: "0 3 * * *"
  # With monitoring.enabled, the age of the last success that raises an alert; 0: no alert.
  alertAfterHours: 36
  # On the claim. Give each running release its own.
  directory: whale
  # A full backup starts a new subdirectory this often, and for a new cluster.
  fullEveryDays: 30
  # How many of those subdirectories to keep; 0: all. Each cluster also keeps its newest one with
  # a verified backup that is not partial, and so does each open break.
  keepFull: 0
  # Ids of breaks that the next backup closes, such as "3.17" (docs/backups.md).
  closeBreak: ""
  # Of backup and restore, which hold the keys of one shard in memory.
  resources: {}
restore:
  # An existing claim, whose newest backup `helm install` restores.
  claim: ""
  # For an older backup, add its subdirectory, or "/." for those of images before 0.15.
  directory: whale
  # The number of a backup there. 0: the newest, unless that follows an open break.
  backup: 0

monitoring:
  # A PodMonitor for the Prometheus Operator, and with backup.claim a PrometheusRule.
  enabled: false
  labels: {}

rdma:
  # Untested: the resource of a device plugin, such as rdma/hca. Servers then use RDMA
  # among themselves, and get IPC_LOCK, which Pod Security `restricted` refuses. It has no effect
  # for user 999: set LimitMEMLOCK=infinity for the container runtime.
  resource: ""

# For all pods.
podAnnotations: {}
podLabels: {}
priorityClassName: ""
# Added to the chart's own rule of one server and one coordinator per node.
affinity: {}
extraVolumes: []
extraVolumeMounts: []
nodeSelector: {}
tolerations: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
