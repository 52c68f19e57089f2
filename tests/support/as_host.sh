#!/bin/sh
# Runs a command in a network namespace, with a boot id that belongs to that namespace. If all
# hosts had this machine's, Whale would take the shortcuts for a single kernel. Needs root.
# Whale trusts a mounted boot id only if it has the ending that common/kernel_id.cc names.
#
#   as_host.sh NAMESPACE COMMAND...
#
# Namespaces that stand for containers of one machine share the name $HOST_KERNEL.

# `ip netns exec` gives the command its own mounts.
# shellcheck disable=SC2016
exec ip netns exec "$1" sh -ec '
  id=$(mktemp)
  echo "${HOST_KERNEL:-$0}" | md5sum | sed -E "s/(.{20}).*/\17e577e577e57/" >"$id"
  chmod a+r "$id"
  mount --bind "$id" /proc/sys/kernel/random/boot_id
  rm "$id"
  exec "$@"' "$@"
