#!/usr/bin/env bash
# The life of a cluster: the commands of the operator's pages on Debian machines with
# systemd, from the last release's set-up to a move to a new cluster.
# Needs root, overlayfs and a mounted cgroup2.
#
#   tests/life/run.sh [--archive] [--old DEB] [--new DEB] [--root DIR]
#
#   --archive   the machines have Debian 13, refuse root's login, and get the archives and
#               wheels that are made of the two packages' files. Each host has two workers
#   --old DEB   the package of the release in manual.py; else it is built
#   --new DEB   the package to test; else it is built from this tree
#   --root DIR  keeps the machines' Debian there (default: build/life/CODENAME)
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
top=${here%/tests/life}
old='' new='' root='' form=package
# shellcheck disable=SC1091
debian=$(. /etc/os-release && echo "$VERSION_CODENAME")
while [[ $# -gt 0 ]]; do
  case $1,${2:+given} in
    --archive,*) form=archive debian=trixie && shift && continue ;;
    --old,given) old=$(realpath -e "$2") ;;
    --new,given) new=$(realpath -e "$2") ;;
    --root,given) root=$(realpath -m "$2") ;;
    *) sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$0" >&2 && exit 2 ;;
  esac
  shift 2
done
[[ $EUID -eq 0 ]] || { echo "skipped: needs root, to make machines"; exit 77; }
cd "$top"
umask 022
root=${root:-$top/build/life/$debian}
files=$top/build/life/files-$form

build_package() { # SOURCE DEB
  "$1/deploy/build.sh" --sdk
  "$1/deploy/build.sh" --comparison
  cpack --config "$1/build/release/CPackConfig.cmake" -B "$2.parts" >/dev/null
  mv "$2.parts"/whale_*.deb "$2"
  rm -r "$2.parts"
}

repack() ( # DEB OLD|NEW
  mkdir "$files/parts"
  cd "$files/parts"
  dpkg-deb --extract "$1" .
  "$top/deploy/release/archive.sh" "$PWD/usr"
  mv whale-*.tar.gz "../whale-$2-linux-x86_64.tar.gz"
  if [[ $form == archive ]]; then
    "$top/deploy/release/wheel.sh" "$PWD/usr"
    mv whale*.whl "../whale-$2.whl"
  fi
  rm -r "$files/parts"
)

prepare_files() {
  rm -rf "$files"
  mkdir -p "$files"
  repack "$new" NEW
  if [[ $form == archive ]]; then
    repack "$old" OLD
  else
    cp "$old" "$files/whale_OLD.deb"
    cp "$new" "$files/whale_NEW.deb"
  fi
}

# The machines have no way out, so their root has all that the packages depend on.
prepare_root() {
  local needs="systemd, systemd-sysv, dbus, sudo, openssl, openssh-server, etcd-server, etcd-client"
  needs+=", prometheus, curl, procps, redis-tools, python3-grpcio"
  [[ $form == archive ]] ||
    needs+=", $(dpkg-deb --field "$old" Depends), $(dpkg-deb --field "$new" Depends)"
  [[ $(cat "$root/needs" 2>/dev/null) != "$needs" ]] || return 0
  echo "== Installing the machines' Debian in $root =="
  if [[ ! -e $root/etc/apt/sources.list || -e $root/debootstrap ]]; then
    deploy/install_packages.sh --machine
    mkdir -p "$root"
    unshare --mount debootstrap --variant=minbase "$debian" "$root" >/dev/null
  fi
  { apt-config dump | sed -n '/^Acquire::\(http::Proxy\|Check-Valid-Until\)/p'
    echo 'APT::Get::Assume-Yes "true"; APT::Get::allow-downgrades "true";'
  } >"$root/etc/apt/apt.conf.d/life"
  env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive \
    unshare --mount --pid --fork --root "$root" bash -es "$needs" <<'END' >/dev/null
mount -t proc -o ro proc /proc
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d
apt-get update -qq </dev/null
apt-get satisfy -qq --no-install-recommends "$1" </dev/null
apt-get clean
rm -r /usr/sbin/policy-rc.d /var/lib/apt/lists/*
systemctl disable prometheus
systemctl mask getty.target systemd-{sysctl,binfmt,modules-load,random-seed,pstore}.service \
  proc-sys-fs-binfmt_misc.automount dev-hugepages.mount sys-fs-fuse-connections.mount \
  sys-kernel-{config,debug,tracing}.mount {apt-daily,apt-daily-upgrade,fstrim,e2scrub_all}.timer \
  e2scrub_reap.service 2>&1
: >/etc/machine-id
if [[ ! -e /home/user ]]; then
  useradd --create-home --shell /bin/bash user
  echo 'user ALL=NOPASSWD: ALL' >/etc/sudoers.d/user
  su user -c 'ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519'
  install -D -m 644 /home/user/.ssh/id_ed25519.pub /home/user/.ssh/authorized_keys
  install -D -m 644 /home/user/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
  echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
  echo 'KexAlgorithms curve25519-sha256' >/etc/ssh/ssh_config.d/cheap.conf
fi
END
  echo "$needs" >"$root/needs"
}

deploy/install_packages.sh --release
if [[ -z $old ]]; then
  release=$(sed -n 's/^OLD_RELEASE = "\(.*\)"/\1/p' "$here/manual.py")
  old=$top/build/life/$release.deb
  if [[ ! -e $old ]]; then
    [[ -d build/life/$release ]] || git clone --quiet --no-checkout . "build/life/$release"
    git -C "build/life/$release" checkout --quiet --detach "$release"
    build_package "$top/build/life/$release" "$old"
  fi
fi
if [[ -z $new ]]; then
  new=$top/build/life/new.deb
  build_package "$top" "$new"
fi
prepare_root
prepare_files
exec "$here/story.py" "$root" "$files" "$form"
