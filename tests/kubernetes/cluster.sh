#!/usr/bin/env bash
# A real Kubernetes with several nodes on this machine. Each node has its own network,
# mounts, processes and cgroups, and no route leads out. Needs root.
#
#   cluster.sh DIR up NODES IMAGES    IMAGES: a directory from images.sh; up to 9 nodes
#   cluster.sh DIR run COMMAND...     in its network, with KUBECONFIG and WHALE_RIG=DIR
#   cluster.sh DIR kill-node N        as a power failure would; start-node N undoes it
#   cluster.sh DIR stop-api           start-api undoes it
#   cluster.sh DIR down               DIR keeps the logs
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
usage() { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$here/cluster.sh" >&2 && exit 2; }
[[ $# -ge 2 ]] || usage
# shellcheck source=tests/kubernetes/tools.sh
source "$here/tools.sh"
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
dir=$(realpath -m "$1")
net=whale-kube-$(md5sum <<<"$dir" | cut -c1-6)-
export KUBECONFIG=$dir/config WHALE_RIG=$dir
inside=(nsenter "--net=/run/netns/${net}switch")
mapfile -t controllers < <(cut -d: -f2 /proc/$$/cgroup | sed '/^$/d;s/name=//')

# The start time tells a process from a later one with its id.
identity() { cut -d' ' -f1,22 "/proc/$1/stat" 2>/dev/null; }
start() { # NAME COMMAND...
  "${@:2}" &>>"$1.log" </dev/null &
  identity $! >"$1.pid"
}
stop() { # NAME
  local pid
  read -r pid _ <"$1.pid" || return 0
  [[ $(identity "$pid") != "$(<"$1.pid")" ]] || kill -KILL "$pid"
  rm "$1.pid"
}

# Prints the parents of the nodes' cgroups. With v1, they are the groups of this process.
# With v2, a group with processes hands no controllers down, so it is the one above.
parent_cgroups() {
  if [[ ${#controllers[@]} -eq 0 ]]; then
    echo "/sys/fs/cgroup$(dirname "$(cut -d: -f3 /proc/$$/cgroup)")"
  else
    sed -E 's/^0::/0:unified:/;s,^[0-9]+:(name=)?([^:]*):,/sys/fs/cgroup/\2,' /proc/$$/cgroup
  fi
}

remove_cgroups() { # N
  while read -r parent; do
    [[ ! -d $parent/$net$1 ]] || await find "$parent/$net$1" -depth -type d -delete
  done <cgroups
}

enter_node() { # N
  while read -r parent; do
    [[ -d $parent ]] || continue
    mkdir "$parent/$net$1"
    for file in cpuset.{cpus,mems}; do
      [[ $parent != */cpuset/* ]] || cat "$parent/$file" >"$parent/$net$1/$file"
    done
    echo $BASHPID >"$parent/$net$1/cgroup.procs"
  done <cgroups
  cd "node$1"
  exec ip netns exec "$net$1" unshare --mount --uts --ipc --cgroup --pid --fork --kill-child \
    --mount-proc "$here/node.sh" "$1" "${controllers[@]}"
}

empty_cgroup() { # GROUP: into a child, once the node's first process runs
  mkdir -p "$1/init"
  xargs -r -n1 <"$1/cgroup.procs" >"$1/init/cgroup.procs"
  [[ -z $(<"$1/cgroup.procs") ]]
}

start_node() { # N
  mkdir -p "node$1"
  ip netns add "$net$1"
  ip -n "${net}switch" link add "p$1" up master bridge0 type veth peer name eth0 \
    address "02:00:00:00:00:0$1" netns "$net$1"
  ip -n "${net}switch" route replace "10.89.$1.0/24" via "10.88.0.1$1"
  {
    printf 'link set %s up\n' lo eth0
    echo "address add 10.88.0.1$1/24 dev eth0"
    echo "route add default via 10.88.0.1"
    for n in {1..9}; do [[ $n == "$1" ]] || echo "route add 10.89.$n.0/24 via 10.88.0.1$n"; done
  } | ip -n "$net$1" -batch -
  start "node$1" enter_node "$1"
  [[ ${#controllers[@]} -eq 0 ]] || return 0
  await pgrep --parent $! -f node.sh
  await empty_cgroup "$(<cgroups)/$net$1"
}

kill_node() { # N
  # First the link, so that no connection is closed.
  ip -n "${net}switch" link delete "p$1"
  stop "node$1"
  ip netns delete "$net$1"
  remove_cgroups "$1"
}

start_api() {
  start api "${inside[@]}" "${api_server[@]}"
  await "${inside[@]}" kubectl get --raw /readyz
}

# Any node can mount them, as with storage in a network. None is used twice.
print_volumes() {
  cat <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: rig, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
END
  for n in {1..60}; do
    mkdir -p "volumes/$n"
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$n}
spec:
  storageClassName: rig
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: $dir/volumes/$n}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}
END
  done
}

up() { # NODES
  parent_cgroups >cgroups
  ip netns add "${net}switch"
  ip -n "${net}switch" -batch - <<END
link set lo up
link add bridge0 address 02:00:00:00:01:00 up type bridge
address add 10.88.0.1/24 dev bridge0
END
  make_api_access 10.88.0.1 6443
  start etcd "${inside[@]}" "${api_store[@]}"
  start_api
  start controllers "${inside[@]}" kube-controller-manager --kubeconfig config \
    --leader-elect=false --root-ca-file ca.crt --service-account-private-key-file key.pem \
    --flex-volume-plugin-dir plugins
  # The scheduler may miss that a claim was bound, and would retry only after five minutes.
  start scheduler "${inside[@]}" kube-scheduler --pod-max-in-unschedulable-pods-duration 10s \
    --kubeconfig config --leader-elect=false
  # The times are kubeadm's.
  printf '.:53 {\nkubernetes cluster.local in-addr.arpa {\nkubeconfig %s c\nttl 30\n}\ncache 30\n}\n' \
    "$KUBECONFIG" >Corefile
  start dns "${inside[@]}" coredns
  for node in $(seq "$1"); do start_node "$node"; done
  print_volumes | "${inside[@]}" kubectl create -f - >/dev/null
  for node in $(seq "$1"); do
    await "${inside[@]}" kubectl wait --for condition=Ready "node/node$node"
  done
}

down() {
  shopt -s nullglob
  for file in node?.pid; do kill_node "${file:4:1}"; done
  for file in *.pid; do stop "${file%.pid}"; done
  ip netns delete "${net}switch"
  rm -rf --one-file-system volumes etcd node?/lib
}

[[ $2 != run ]] || exec "${inside[@]}" "${@:3}"
if [[ $2 == up ]]; then
  [[ $# -eq 4 && $3 == [1-9] ]] || usage
  mkdir -m 700 "$dir"
  ln -s "$(realpath "$4")" "$dir/images"
fi
cd "$dir"
case $2 in
  up | down | start-node | kill-node | start-api) "${2/-/_}" "${3-}" ;;
  stop-api) stop api ;;
  *) usage ;;
esac
