#!/usr/bin/env bash
# The commands of "Set up three hosts" in docs/deploy.md, word for word. Each host has
# its own network, files and processes; setup_host.sh stands in for ssh and systemd. Then
# etcd must be closed to other users and to applications, and each host is killed in turn.
# Needs root, to make namespaces, and etcd; exits with 77 otherwise.
#
#   setup_test.sh WHALE      with /usr/bin/whale, the hosts have the installed package
coordinators=host1:7400,host2:7400,host3:7400
hash etcd etcdctl 2>/dev/null || { echo "skipped: needs etcd and etcdctl"; exit 77; }
# shellcheck source=tests/process/hosts_lib.sh
source "$(dirname "$0")/hosts_lib.sh"
export WHALE_DOMAIN=shm # the disk does not matter here
here=$(dirname "$(realpath "$0")")
for line in "server:After=.*whale-coordinator" "coordinator:After=.*etcd" \
  {server,coordinator,redis}:StartLimitIntervalSec=0; do
  grep -q "^${line#*:}" "$deploy/systemd/whale-${line%%:*}.service" || fail "no $line"
done

# An overlay's upper layer cannot be on another overlay, as /tmp is in a container.
[[ $("$(dirname "$0")/../support/pool_directory.sh") == /dev/shm ]] ||
  { echo "skipped: /dev/shm has less than 2 GiB"; exit 77; }
disks=$(mktemp -d /dev/shm/whale-setup.XXXXXX)
chmod 755 "$disks"
before_cleanup() {
  stop -KILL "${!pids[@]}" 2>/dev/null
  rm -rf "$disks"
}
explain_failure() { tail -n 6 "$disks"/*/log/*; }

boot() { # HOST
  rm -f "$disks/$1/up"
  start_on "$1" "host$1" unshare --mount --pid --fork --mount-proc --kill-child \
    "$here/setup_host.sh" boot "$disks/$1" "$whale"
  await test -e "$disks/$1/up"
}
shell_on() { # HOST SCRIPT
  WHALE_MACHINE=host$1 nsenter --target "$(pgrep -P "${pids[host$1]}")" --net --uts --mount --pid \
    --wd="$disks/$1/home" env PATH=/usr/local/bin:/usr/bin:/usr/sbin DISK="$disks/$1" bash -ec "$2"
}
client() { shell_on 4 ". access/operator/env; WHALE_TIMEOUT=$(client_timeout) whale $*"; }

for host in 1 2 3 4; do boot $host; done
mapfile -t commands < <(python3 -B "$here/../life/manual.py")
[[ ${#commands[@]} -le 15 && ${commands[-1]} == "app whale put "* ]] ||
  fail "docs/deploy.md has more than 15 commands, or they do not end with a put"
shell_on 4 "${commands[0]#* }; scp -r access/host1 root@host1:" || fail "host 1 gets no files"
refusal=$(WHALE_POOL_BYTES=900TiB shell_on 1 "/usr/share/whale/install_access.sh --configure --start host1" 2>&1)
[[ $refusal == *"would not start"* ]] || fail "a pool that cannot fit is installed: $refusal"
refusal=$(shell_on 1 "/usr/share/whale/install_access.sh --start host1" 2>&1)
[[ $refusal == *"needs --configure"* ]] || fail "services start without settings: $refusal"
[[ ! -e $disks/1/enabled/whale-server ]] || fail "a refused host has started its server"
declare -A sourced
export WHALE_TIMEOUT=60s
for command in "${commands[@]}"; do
  machine=${command%% *} command=${command#* }
  host=${machine/#a*/host4} # admin and app
  shell_on "${host#host}" "${sourced[$machine]-}$command" || fail "$machine: $command"
  [[ $command != ". "* ]] || sourced[$machine]="$command; "
done
unset WHALE_TIMEOUT
until_ok "a lost host would not be survived" client status --check-host-loss
shell_on 4 '! cmp -s application/key.pem access/key.pem' || fail "an application has the servers' key"
until_ok "there are no key tags, or no gateway" shell_on 1 "redis-cli --no-auth-warning \
  --tls --cacert /etc/whale/ca.pem \
  -a $(<"$disks/4/home/application/token") eval 'return redis.call(\"mset\", KEYS[1], 1, KEYS[2], 2)' \
  2 {t}a {t}b | grep -x OK"

# Prints the HTTP status, or 000 for a refused handshake.
ask_etcd() { # PORT PATH USER [DIRECTORY_WITH_CERTIFICATE]
  shell_on 1 "setpriv --reuid $3 --regid \$(id -g $3) --init-groups curl --http1.1 --noproxy '*' --silent \
    --output /dev/null --write-out '%{http_code}' --cacert /etc/whale/ca.pem \
    ${4:+--cert $4/cert.pem --key $4/key.pem} https://127.0.0.1:$1$2"
}
for door in "2379 /version" "2380 /members"; do
  read -r etcd_port path <<<"$door"
  [[ $(ask_etcd "$etcd_port" "$path" whale /etc/whale) == 200 ]] || fail "$etcd_port refuses servers"
  for caller in nobody "nobody /etc/whale" "root $disks/4/home/application"; do
    # shellcheck disable=SC2086
    [[ $(ask_etcd "$etcd_port" "$path" $caller) == 000 ]] || fail "$etcd_port admits $caller"
  done
done
exports=$(sed -n 's/^    host1# \(export ETCDCTL_\)/\1/p' "${readme%/*}/recovery.md")
shell_on 1 "$exports; etcdctl get --prefix /whale --keys-only | grep -q state" ||
  fail "etcdctl does not work as docs/recovery.md says"
# shellcheck disable=SC2016
shell_on 1 'for file in tokens {server,gateway,backup}.token client.toml; do
  ! setpriv --reuid etcd --regid etcd --init-groups test -r /etc/whale/$file || exit; done
  test ! -e /etc/whale/ca-key.pem' || fail "etcd may read tokens, or the CA's key is installed"

shell_on 4 '/usr/share/whale/make_access.sh --renew access
  ! cmp -s application/cert.pem access/application/cert.pem || exit
  scp -r access/host2 root@host1:other; scp -r access/host1 root@host1:renewed' || fail "no renewal"
refusal=$(shell_on 1 '/usr/share/whale/install_access.sh --configure other' 2>&1)
[[ $refusal == *"has other settings"* ]] || fail "another host's settings were installed: $refusal"
refusal=$(shell_on 1 '/usr/share/whale/install_access.sh --join renewed' 2>&1)
[[ $refusal == *--tokens-from* ]] || fail "a host joins without a survivor's tokens: $refusal"
etcd_pid=$(shell_on 1 'pgrep -x etcd')
shell_on 1 'echo "max-clients = 777" >>/etc/whale/whale.toml'
# During an election of etcd, the installer may ask for a repeat.
until_ok "the installer fails" shell_on 1 '/usr/share/whale/install_access.sh --configure renewed'
shell_on 1 'cmp renewed/ca.pem /etc/whale/ca.pem; grep -q 777 /etc/whale/whale.toml' ||
  fail "the renewal is not installed, or has undone an edit"
[[ $(shell_on 1 'pgrep -x etcd') != "$etcd_pid" ]] || fail "etcd has not read the new CA"
until_ok "root on a host cannot read" shell_on 1 'whale get greeting --config /etc/whale/client.toml'
until_ok "cron could not read" shell_on 4 'cd application; whale get greeting --config client.toml'
scrape() { on "$1" curl --noproxy '*' -sfo /dev/null "http://$2/metrics"; } # FROM_HOST TARGET
for host in 1 2 3; do
  for http_port in 7408 7409 7410; do
    until_ok "no metrics at port $http_port of host $host" scrape $host 127.0.0.1:$http_port
    ! scrape 4 host$host:$http_port || fail "port $http_port of host $host is open"
  done
done
# The reboots below take the place of the manual's restarts. The other hosts' etcd gets the
# renewed CA with this, and may ask for a repeat.
shell_on 4 '/usr/share/whale/make_access.sh --open-http access' || fail "the ports are not opened"
until_ok "the open ports are not installed" shell_on 4 '/usr/share/whale/push_access.sh access'

for host in 1 2 3; do
  stop -KILL "host$host" 2>/dev/null
  until_ok "no write without host $host" client put "key-$host" value
  boot $host
  until_ok "host $host does not come back" has_members 3
  until_ok "host $host does not count" client status --check-host-loss
done
mapfile -t targets < <(grep -o 'host[0-9]:[0-9]*' "$disks/4/home/access/prometheus.yml")
[[ ${#targets[@]} == 9 ]] || fail "prometheus.yml has the targets ${targets[*]}"
for target in "${targets[@]}"; do until_ok "no metrics at $target" scrape 4 "$target"; done
for key in greeting key-{1,2,3}; do client get "$key" >/dev/null || fail "$key is lost"; done
echo "passed"
