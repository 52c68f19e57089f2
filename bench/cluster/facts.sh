#!/bin/sh
# Prints what the report says of a host: lines of a name, a tab and a value.
#
#   facts.sh ADDRESS_OF_A_PEER
fact() { printf '%s\t%s\n' "$1" "$2"; }
value() { cat "$1" 2>/dev/null || echo unknown; }

fact boot_id "$(value /proc/sys/kernel/random/boot_id)"
fact kernel "$(uname -sr)"
fact CPU "$(nproc) x $(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -n 1)"
fact memory "$(awk '/^MemTotal/ { printf "%.0f GiB", $2 / 1048576 }' /proc/meminfo)"
for node in /sys/devices/system/node/node[0-9]*; do
  [ ! -d "$node" ] || fact NUMA "${node##*/}: CPUs $(value "$node/cpulist")"
done
for nic in /sys/class/net/*; do
  [ "$(value "$nic/operstate")" = up ] || continue
  driver=$(readlink "$nic/device/driver" || echo virtual)
  fact NICs "${nic##*/} (${driver##*/}): $(value "$nic/speed") Mbit/s, MTU $(value "$nic/mtu"), \
NUMA node $(value "$nic/device/numa_node")"
done
peer=$(getent ahosts "$1" 2>/dev/null | awk 'NR == 1 { print $1 }')
nic=$(ip -o route get "${peer:-$1}" 2>/dev/null | sed -n 's/.* dev \([^ ]*\).*/\1/p')
# A virtual interface reports a speed that it does not have.
if [ -e "/sys/class/net/$nic/device" ] || [ -e "/sys/class/net/$nic/bonding" ]; then
  fact "link to its peers" "$nic: $(value "/sys/class/net/$nic/speed") Mbit/s"
fi
for port in /sys/class/infiniband/*/ports/*; do
  [ -d "$port" ] || continue
  nic=${port%/ports/*}
  fact "RDMA ports" "${nic##*/}/${port##*/}: $(value "$port/link_layer"), $(value "$port/rate"), \
firmware $(value "$nic/fw_ver"), NUMA node $(value "$nic/device/numa_node")"
done
for region in /sys/bus/nd/devices/region*; do
  [ -d "$region" ] || continue
  fact "persistent memory" "${region##*/}: $(value "$region/size") bytes, \
domain $(value "$region/persistence_domain"), NUMA node $(value "$region/numa_node")"
done
