#!/usr/bin/env bash
# Becomes the systemd of a machine of machines.py, as process 1 of new namespaces.
#
#   boot.sh NAME ROOT DISK [BACKUPS]
#
# The machine must not change the real one. So the kernel's settings are read-only, it
# sees only its own cgroup and harmless devices, and it loses the capabilities for
# clocks, modules, devices and reboots. Without the last, systemd exits at a reboot.
set -euo pipefail
[[ $$ -eq 1 ]] || { echo "$0: only machines.py may start this" >&2; exit 2; }
name=$1 disk=$3
hostname "$name"
mkdir -p "$disk"/{upper,work,root}
mount -t overlay overlay -o "lowerdir=$2,upperdir=$disk/upper,workdir=$disk/work" "$disk/root"
cd "$disk/root"
echo "$name" >etc/hostname
cp "$disk/hosts" etc/hosts
: >etc/resolv.conf

mount -t proc proc proc
for path in proc/{sys,sysrq-trigger,irq,bus}; do
  [[ ! -e $path ]] || mount --bind -o ro "$path" "$path"
done
sed 's/[^-]*$/7e577e577e57/' /proc/sys/kernel/random/uuid >"$disk/boot_id"
mount --bind -o ro "$disk/boot_id" proc/sys/kernel/random/boot_id
mount -t sysfs sysfs sys
mount -o remount,bind,ro sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom} dev
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
if [[ -n ${4-} ]]; then
  mkdir -p mnt/backup
  mount --bind "$4" mnt/backup
fi

pivot_root . media
hash -r
umount --lazy /media
mount --make-rshared /
# In a namespace, Whale would not take the host name for the machine's.
exec setpriv --bounding-set "$DROPPED_CAPABILITIES" env -i container=whale-life \
  /lib/systemd/systemd "systemd.setenv=WHALE_MACHINE=$name"
