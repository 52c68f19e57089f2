#!/usr/bin/env bash
# Runs deploy/compose.yaml with podman, in a network and with a storage of its own. Needs root.
#
#   tests/kubernetes/compose.sh IMAGE.tar
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
image=${1:?usage: compose.sh IMAGE.tar}
if [[ $$ -ne 1 ]]; then
  work=$(mktemp -d /var/tmp/whale-compose.XXXXXX)
  trap 'rm -rf --one-file-system "$work"' EXIT
  unshare --net --pid --fork --kill-child --mount-proc "$0" "$image" "$work"
  exit
fi
mount --bind "$2" /var/lib
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
# crun refuses a machine that has both versions of cgroups.
umount /sys/fs/cgroup/unified 2>/dev/null || true
ip link set lo up
export CONTAINERS_CONF=/run/containers.conf
cat >$CONTAINERS_CONF <<END
[containers]
# So that the containers stay in the cgroup of this script.
cgroups = "disabled"
default_ulimits = ["nofile=1024:$(ulimit -Hn)", "nproc=4096:4096"]
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
runtime = "crun"
END
compose() { podman-compose -f "$here/../../deploy/compose.yaml" "$@"; }
whale() { podman exec deploy_coordinator_1 timeout 180 whale "$@" --timeout 120s; }

podman load --quiet --input "$image"
trap 'podman rm --all --force >/dev/null' EXIT
compose up --detach --no-build
whale put greeting hello
podman restart deploy_server-2_1
whale put other value
whale status --wait-whole
compose down
compose up --detach --no-build
[[ $(whale get greeting) == hello && $(whale get other) == value ]]
refusal=$(podman exec deploy_coordinator_1 env -u WHALE_TOKEN_FILE whale get greeting 2>&1 || true)
[[ $refusal == *"token is needed"* ]]
curl --silent --fail --noproxy '*' http://127.0.0.1:7409/healthz
echo "passed"
