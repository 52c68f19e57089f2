#!/usr/bin/env bash
# The first process of a node of cluster.sh, in its namespaces and its directory.
#
#   node.sh NUMBER CONTROLLER...    the controllers of cgroup v1, or none for v2
set -euo pipefail
[[ $$ -eq 1 ]] || { echo "only cluster.sh runs this" >&2 && exit 2; }
number=$1
shift
hostname "node$number"
mkdir -p lib log cni
rm -rf lib/cni
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
mount --bind lib /var/lib
mount --bind log /var/log
mount -t tmpfs tmpfs /sys/fs/cgroup
for name in "$@"; do
  mkdir "/sys/fs/cgroup/$name"
  mount -t cgroup -o "${name/systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$name"
done
if [[ $# -eq 0 ]]; then
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  # A group that hands controllers down must have no processes. cluster.sh moves them.
  while [[ -n $(</sys/fs/cgroup/cgroup.procs) ]]; do sleep 0.1; done
  sed 's/\</+/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
fi
# The kubelet sets these. It gets files of its own, so that the machine's values stay.
for name in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
  cat "/proc/sys/$name" >"/run/${name##*/}"
  mount --bind "/run/${name##*/}" "/proc/sys/$name"
done
mount --make-rshared /
echo 1 >/proc/sys/net/ipv4/ip_forward

cat >cni/10.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp", "ipam":
  {"type": "host-local", "subnet": "10.89.$number.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:latest"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni"}
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDNS: [10.88.0.1]
clusterDomain: cluster.local
resolvConf: ""
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 0%}
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
volumePluginDir: /var/lib/plugins
END
containerd --config containerd.toml &>>containerd.log &
until ctr version &>/dev/null; do sleep 0.2; done
if [[ ! -e has_images ]]; then
  for image in ../images/*.tar; do ctr -n k8s.io images import "$image"; done
  touch has_images
fi
kubelet --config kubelet.yaml --kubeconfig ../config --node-ip "10.88.0.1$number" &>>kubelet.log &
# The size of the table of connections is the machine's.
kube-proxy --kubeconfig ../config --cluster-cidr 10.89.0.0/16 --conntrack-max-per-core 0 \
  --oom-score-adj 0 &>>proxy.log &
wait
