#!/usr/bin/env bash
# Runs the README's two commands as on a new machine: in a minimal Debian with another
# boot id and host name, on a clone of HEAD. That Debian gets only GCC and CMake beforehand.
# Needs root and micromamba.
#
#   tests/fresh_machine.sh [--dir DIR] [--cache] [--plain] SUITE [COMMAND...]
#
#   SUITE      bookworm (Debian 12) or trixie (Debian 13)
#   COMMAND    runs in the clone, instead of deploy/quickstart.sh and tests/run.sh
#   --dir DIR  keeps the machine there, and continues with one that is there
#   --cache    shares this machine's compiler cache
#   --plain    leaves out GCC and CMake, as on a host that only runs Whale
set -euo pipefail
source=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
usage() {
  sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$source/tests/fresh_machine.sh" >&2
  exit 2
}

root='' cache='' plain=false
while [[ ${1-} == --* ]]; do
  case $1 in
    --dir) [[ $# -gt 1 ]] || usage; root=$(realpath -m "$2"); shift ;;
    --cache) cache=$(ccache --get-config cache_dir) ;;
    --plain) plain=true ;;
    *) usage ;;
  esac
  shift
done
[[ ${1-} == bookworm || ${1-} == trixie ]] || usage
suite=$1
shift
[[ $# -gt 0 ]] || set -- bash -c 'deploy/quickstart.sh && tests/run.sh'
[[ $EUID -eq 0 ]] || { echo "skipped: needs root, to make a machine"; exit 77; }
if [[ -z $root ]]; then
  root=$(mktemp -d /var/tmp/whale-machine.XXXXXX)
  trap 'rm -rf --one-file-system "$root"' EXIT
fi

if [[ ! -e $root/etc/apt/apt.conf.d/host ]]; then
  "$source/deploy/install_packages.sh" --machine
  echo "== Installing a minimal $suite =="
  debootstrap --variant=minbase "$suite" "$root" >/dev/null
  chmod 755 "$root"
  printf '127.0.0.1 localhost\n::1 localhost\n127.0.1.1 stranger\n' >"$root/etc/hosts"
  # As in a container: packages start no services.
  printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
  chmod +x "$root/usr/sbin/policy-rc.d"
  apt-config dump | sed -n '/^Acquire::\(http::Proxy\|Check-Valid-Until\)/p' \
    >"$root/etc/apt/apt.conf.d/host"
fi
[[ $plain == true || -d $root/opt/whale-toolchain ]] || "$source/deploy/install_toolchain.sh" "$root"
[[ -d $root/whale ]] || git init --quiet "$root/whale"
git -C "$root/whale" fetch --quiet "$source" HEAD
git -C "$root/whale" checkout --quiet --force FETCH_HEAD
sed 's/[^-]*$/7e577e577e57/' /proc/sys/kernel/random/uuid >"$root/boot_id"

# Mounts and processes end with the namespaces.
enter() { # ROOT CACHE COMMAND...
  set -e
  mount --bind "$1" "$1"
  cd "$1"
  mount -t proc proc proc
  mount --bind boot_id proc/sys/kernel/random/boot_id
  mount --rbind /sys sys
  mount --rbind /dev dev
  mount -t tmpfs tmpfs dev/shm
  mount -t tmpfs tmpfs run
  mkdir -p var/cache/ccache
  [[ -z $2 ]] || mount --bind "$2" var/cache/ccache
  echo stranger >proc/sys/kernel/hostname
  pivot_root . mnt
  hash -r
  umount --lazy /mnt
  cd /whale
  # The shell stays, as the first process must reap orphans.
  env -i HOME=~root CCACHE_DIR=/var/cache/ccache CCACHE_MAXSIZE=0 \
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "${@:3}" &
  wait $!
}
unshare --mount --uts --pid --fork --kill-child \
  bash -c "$(declare -f enter); enter \"\$@\"" - "$root" "$cache" "$@" </dev/null
