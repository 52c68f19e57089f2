#!/usr/bin/env bash
# Tests the archive of deploy/release.sh as an ordinary user, in a root that has only
# busybox, from a path with a space. Needs root, to make that system.
#
#   tests/install/archive.sh ARCHIVE
set -euo pipefail
archive=$(realpath "${1:?usage: archive.sh ARCHIVE}")
[[ $EUID -eq 0 ]] || { echo "skipped: needs root, for chroot" && exit 77; }
if [[ $$ -ne 1 ]]; then
  root=$(mktemp -d "${TMPDIR:-/tmp}/whale-archive.XXXXXX")
  trap 'rmdir "$root"' EXIT
  # Mounts and processes end with the namespaces.
  unshare --mount --net --pid --fork --kill-child "$0" "$archive" "$root"
  exit
fi

ip link set lo up
mount -t tmpfs -o mode=755 tmpfs "$2"
install "$(dirname "$0")/use_archive.sh" "$2"
cd "$2"
mkdir bin dev proc
mkdir -m 1777 tmp dev/shm "my files"
mount -t proc proc proc
cp -a /dev/{null,urandom} dev
cp /bin/busybox bin
chroot . /bin/busybox --install -s /bin
install -m 644 "$archive" whale.tar.gz
chroot --userspec 1234:1234 --groups '' . /bin/env -i PATH=/bin /use_archive.sh
echo "the archive is good"
