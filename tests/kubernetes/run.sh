#!/usr/bin/env bash
# Builds the image, and runs deploy/compose.yaml with podman and the chart on a Kubernetes of
# five nodes. Needs root and micromamba. Arguments are for trials.py. With --kubeconfig, the
# trials disrupt that cluster instead; load the images into its nodes first.
#
#   tests/kubernetes/run.sh [--kubeconfig FILE] [-k PATTERN]
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
export PYTHONDONTWRITEBYTECODE=1
case ${1-} in
  -h | --help) exec sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$0" ;;
  --kubeconfig) KUBECONFIG=$2 exec "$here/trials.py" "${@:3}" ;;
esac
[[ $EUID -eq 0 ]] || { echo "skipped: needs root, to make nodes" && exit 77; }
# shellcheck source=tests/kubernetes/tools.sh
source "$here/tools.sh"
"$here/../../deploy/install_packages.sh" --kubernetes
"$here/images.sh" "$cache/images"
"$here/compose.sh" "$cache/images/whale.tar"

rig=$(mktemp -d /var/tmp/whale-kubernetes.XXXXXX)/rig
trap '"$here/cluster.sh" "$rig" down; echo "the logs are in $rig"' EXIT
"$here/cluster.sh" "$rig" up 5 "$cache/images"
"$here/cluster.sh" "$rig" run "$here/trials.py" "$@"
