# shellcheck shell=sh
# What install_access.sh does to this host's etcd member.

etcd_setting() { sed -n "s/^ETCD_$1=//p" "${2-/etc/default/etcd}" | tail -n 1 | tr -d "\"'"; } # KEY [FILE]
etcd_has_data() { [ -e /etc/default/etcd ] && [ -d "$(etcd_setting DATA_DIR)/member/wal" ]; }

use_etcdctl() {
  command -v etcdctl >/dev/null || fail "etcdctl is missing: install the package etcd-client, and repeat this"
  ETCDCTL_ENDPOINTS=$(etcd_setting ADVERTISE_CLIENT_URLS)
  export ETCDCTL_ENDPOINTS ETCDCTL_CACERT=/etc/whale/ca.pem
  export ETCDCTL_CERT=/etc/whale/cert.pem ETCDCTL_KEY=/etc/whale/key.pem
  export ETCDCTL_DIAL_TIMEOUT=20s ETCDCTL_COMMAND_TIMEOUT=20s
}

# etcd refuses requests during an election, and changes of members for 5 s after it.
patiently() { # COMMAND...
  deadline=$(($(date +%s) + 60))
  until said=$("$@" 2>&1); do
    [ "$(date +%s)" -lt "$deadline" ] || fail "$*: $said. See journalctl -u etcd"
    sleep 1
  done
}

# Members serve clients only on loopback, so this asks their port for peers.
ask_member() { # URL PATH
  printf 'GET %s HTTP/1.0\r\n\r\n' "$2" |
    timeout 20 openssl s_client -quiet -connect "${1#*//}" -cert /etc/whale/cert.pem \
      -key /etc/whale/key.pem 2>/dev/null
}
member_replies() { ask_member "$1" /version | grep -q etcdserver; }

# REQUIRES: the caller holds the lock of restart_etcd_in_turn.
restart_etcd_if_others_run() {
  members=$(etcdctl member list)
  for url in $(echo "$members" | cut -d, -f4); do
    member_replies "$url" || fail "the etcd member at $url is down, so this one must keep running"
  done
  systemctl restart etcd
  patiently etcdctl endpoint health
}

# etcd reads its CA only when it starts. The lock is for tools that run on all hosts at once.
restart_etcd_in_turn() { # PARTS CA_IN_USE
  if ! openssl x509 -in "$2" -noout -checkend 0 >/dev/null; then
    # With an expired CA it admits nobody, so there is no lock to get.
    systemctl restart --no-block etcd
  elif systemctl is-active --quiet etcd; then
    use_etcdctl
    echo "Restarting etcd, which must read the new CA."
    # shellcheck disable=SC2016
    timeout 300 etcdctl lock whale-restart -- sh -euc \
      '. "$1/changes.sh"; . "$1/etcd.sh"; restart_etcd_if_others_run' "$0" "$1" ||
      fail "the files are installed, but etcd may still use the old CA. Repeat this when all its members run"
  else
    systemctl try-restart --no-block etcd
  fi
}

has_etcd_token_of() { [ "$(etcd_token "$1")" = "$(etcd_token /etc/default/etcd)" ]; } # FILE

# The token changes last: a run that is interrupted before is repeated in full, and after
# it, the data belongs to the new etcd.
leave_old_etcd() { # FILE
  if has_etcd_token_of "$1"; then
    echo "This host has that token of etcd already, so its data stays."
    return
  fi
  systemctl stop whale-coordinator etcd
  data=$(realpath -m "$(etcd_setting DATA_DIR)")
  if [ -e "$data/member" ]; then
    # Not the directory itself, which may be a mount point.
    aside=$(mktemp -d "$data.old.XXXX")
    mv "$data/member" "$aside"
    sync -f "$aside" "$data"
    echo "The data of the old etcd is in $aside."
  fi
  rewrite /etc/default/etcd with_etcd_token "$(etcd_token "$1")"
  sync -f /etc/default/etcd
}

replace_etcd_member() { # HOST
  etcd_has_data || fail "this host has no etcd member: run this on a survivor"
  use_etcdctl
  url=$(etcd_setting INITIAL_CLUSTER | tr , '\n' | awk -F= -v name="$1" '$1 == name { print $2 }')
  [ -n "$url" ] || fail "$1 is none of etcd's members: $(etcd_setting INITIAL_CLUSTER)"
  if member_replies "$url"; then fail "the etcd member of $1 runs: name the host that is lost, or stop etcd on one that has returned"; fi
  patiently etcdctl endpoint health
  patiently remove_started_member "$url"
  patiently add_missing_member "$1" "$url"
  echo "etcd waits for $1. Run install_access.sh --join there."
}

# These two look first, since an attempt that timed out may have taken effect.
remove_started_member() { # URL
  members=$(etcdctl member list) || return
  id=$(echo "$members" | awk -F', ' -v url="$1" '$2 == "started" && $4 == url { print $1 }')
  [ -z "$id" ] || etcdctl member remove "$id"
}
add_missing_member() { # HOST URL
  etcdctl member list | grep -qF ", $2," || etcdctl member add "$1" --peer-urls "$2"
}

# The setting is for this start alone. If it stayed, this member could never form a new etcd.
join_etcd() {
  check_member_is_replaced
  drop_in=/run/systemd/system/etcd.service.d/whale-join.conf
  printf '[Service]\nEnvironment=ETCD_INITIAL_CLUSTER_STATE=existing\n' |
    install -D -m 644 /dev/stdin $drop_in
  trap 'rm -f $drop_in; systemctl daemon-reload' EXIT
  systemctl daemon-reload
  systemctl restart etcd || fail "etcd has not joined; see journalctl -u etcd"
}

# After a mistaken --configure, the data may belong to the member that was removed.
check_etcd_has_joined() {
  use_etcdctl
  (patiently etcdctl endpoint health) ||
    fail "etcd has not joined. If etcd was formed again without this host, add --new-etcd. If this host is new, stop etcd, move $(etcd_setting DATA_DIR) away, and repeat this"
}

# A member that started empty under its old id would have forgotten its votes.
check_member_is_replaced() {
  own_url=$(etcd_setting INITIAL_ADVERTISE_PEER_URLS)
  for url in $(etcd_setting INITIAL_CLUSTER | tr , ' '); do
    # A member has no name until it has started.
    if ask_member "$url" /members | grep -qF "\"peerURLs\":[\"$own_url\"]}"; then return; fi
  done
  fail "no etcd member expects this host. On a survivor, run install_access.sh --replace-member $(etcd_setting NAME)"
}
