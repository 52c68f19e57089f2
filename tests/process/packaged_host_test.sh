#!/usr/bin/env bash
# Scheduled backups, root's status and the package's scripts, on a host with its own /etc,
# /var/lib and network. systemctl is a stand-in. Needs root; exits with 77 otherwise.
#
#   packaged_host_test.sh WHALE
set -euo pipefail
if [[ ${2-} != --inside ]]; then
  unshare --mount --net true 2>/dev/null || { echo "skipped: needs root"; exit 77; }
  exec unshare --mount --net "$0" "$1" --inside
fi
whale=$(realpath "$1") deploy=$(realpath "$(dirname "$0")/../../deploy") port=7400
# shellcheck source=tests/support/cluster.sh
source "$(dirname "$0")/../support/cluster.sh"
backups=$deploy/scheduled_backup.sh destination="/run/mnt/back up"
export WHALE_TIMEOUT=60s

make_host() {
  ip link set lo up
  umask 022
  mount -t tmpfs -o mode=755 none /run
  mkdir -p /run/{bin,systemd/system} /run/mnt/{pools,etcd,"back up"}
  for directory in /run/mnt/*; do mount -t tmpfs -o mode=755 none "$directory"; done
  for directory in /etc /var/lib; do
    mkdir -p /run/{upper,work}$directory
    mount -t overlay none $directory \
      -o lowerdir=$directory,upperdir=/run/upper$directory,workdir=/run/work$directory
  done
  rm -rf /etc/whale /var/lib/whale{,-backup}
  "$deploy/make_access.sh" /etc/whale localhost >/dev/null
  chmod 755 /etc/whale
  printf 'tls-%s = "/etc/whale/%s.pem"\n' ca ca cert cert key key |
    tee /etc/whale/client.toml >/etc/whale/whale.toml
  echo 'token-file = "/etc/whale/read-only.token"' >>/etc/whale/client.toml
  chmod 600 /etc/whale/client.toml
  echo ETCD_DATA_DIR=/run/mnt/etcd >/etc/default/etcd
  cat >>/etc/whale/whale.toml <<END
[coordinator]
store = "file:/var/lib/whale/store"
tokens = "/etc/whale/tokens"
replicas = 1
[serve]
id = 1
dir = "/run/mnt/pools"
token-file = "/etc/whale/server.token"
shards = 1
pool-bytes = "72MiB"
END
  cat >/run/bin/systemctl <<END
#!/bin/sh
echo "\$*" >>/run/calls
case \$* in
  "start whale-backup.service") # with its ProtectSystem
    exec unshare --mount sh -ec 'mount --bind -o ro /etc/whale /etc/whale; exec "\$@"' - \\
      env $(environment_of backup) "$backups" run ;;
  *is-enabled*) test -e /etc/whale/backup-destination ;;
esac
END
  chmod +x /run/bin/systemctl
  # Other users may not reach the build directory.
  touch /run/bin/whale
  mount --bind "$whale" /run/bin/whale
  for program in py3clean py3compile systemd-sysusers; do ln -s /bin/true /run/bin/$program; done
  PATH=/run/bin:$PATH
}

environment_of() { sed -n 's/^Environment=//p' "$deploy/systemd/whale-$1.service"; }
as_admin() { whale "$@" --config /etc/whale/client.toml --token-file /etc/whale/admin.token; }
as_nobody() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }
back_up() { systemctl start whale-backup.service; }
on_other() { # COMMAND...: as a second host of the cluster
  unshare --mount sh -ec 'mount --bind /run/other/whale /etc/whale
    mount --bind /run/other/whale-backup /var/lib/whale-backup; exec "$@"' - "$@"
}
metric() { curl -s --noproxy '*' 127.0.0.1:7409/metrics | sed -n "s/^whale_backup_$1 //p"; }
last_complete() { printf %.0f "$(metric last_complete_timestamp_seconds)"; }
fails_with() { # TEXT COMMAND...
  local said
  if said=$("${@:2}" 2>&1); then fail "${*:2} has succeeded"; fi
  [[ $said == *"$1"* ]] || fail "${*:2}: $said"
}
calls_of() { # SCRIPT ARGUMENT...
  : >/run/calls
  "$deploy/debian/$1" "${@:2}" || echo "exit code $?"
  cat /run/calls
}

make_host
start coordinator env "$(environment_of coordinator)" whale coordinator \
  --config /etc/whale/whale.toml --http-port 7409 --lease "$lease"
start server whale serve --config /etc/whale/whale.toml

echo "Only root's plain status uses the host's access."
whale status --wait-whole --max-wait 3m
fails_with 127.0.0.1:7400 as_nobody whale status --timeout 300ms
fails_with 127.0.0.1:7400 whale status --cluster 127.0.0.1:7400 --timeout 300ms
as_admin put greeting hello
fails_with 127.0.0.1:7400 whale get greeting --timeout 300ms

echo "Neither an upgrade nor a bad destination enables backups."
[[ $(calls_of postinst configure 0.15.1) == *"is-enabled whale-backup.timer" ]] || fail "postinst"
fails_with "not a directory" "$backups" enable /run/mnt/missing
for directory in /var/lib /run/mnt/pools /run/mnt/etcd; do
  fails_with "must not fill" "$backups" enable $directory
done
mkdir -m 777 "$destination/open"
fails_with "only root" "$backups" enable "$destination/open"
[[ ! -e /etc/whale/backup-destination && -z $(metric scheduled) ]] || fail "backups are enabled"
fails_with "no destination" back_up
[[ $(metric scheduled) == 1 && $(last_complete) == 0 ]] || fail "nobody hears of a failed run"

echo "Backups run, and keep five private copies of the store."
began=$(date +%s)
said=$("$backups" enable "$destination" 2>&1) || fail "$said"
[[ $said == *"is in RAM"* ]] || fail "no warning of a tmpfs: $said"
grep -qx "enable --now whale-backup.timer" /run/calls || fail "no timer"
(($(last_complete) >= began)) || fail "the metric is $(last_complete)"
for _ in {1..5}; do
  as_admin admin rotate-key
  back_up
done
[[ $(cd "$destination/store" && echo *) == "$(echo access newest older-{1..4})" ]] || fail "wrong copies"
fails_with "Permission denied" as_nobody env LC_ALL=C cat "$destination/store/newest"
whale admin restore-store --store file:/run/mnt/restored "$destination/store/older-4"

echo "The backup's tokens bring an old copy of access up to date, and it has no key."
cp -r /etc/whale /run/old
"$deploy/make_access.sh" --revoke-application application /etc/whale
back_up
"$deploy/make_access.sh" --tokens-from "$destination/store/access" /run/old
for file in tokens{,.done,.changes} {server,gateway,backup}.token; do
  cmp "/etc/whale/$file" "$destination/store/access/$file"
  cmp "/etc/whale/$file" "/run/old/$file"
done
[[ -z $(find "$destination/store/access" -perm /077 -o ! -user root) ]] || fail "tokens are not private"
if grep -r "PRIVATE KEY" "$destination"; then fail "the backup has a key"; fi

echo "A failed run leaves the metric, and writes nothing to a wrong disk."
echo 7 >/var/lib/whale-backup/record
mount -t tmpfs none "$destination"
fails_with "is absent" back_up
[[ -z $(ls "$destination") ]] || fail "it wrote to the mount point"
umount "$destination"
mount --bind /run/mnt/pools "$destination/data"
fails_with "must not fill" back_up
umount "$destination/data"
WHALE_TOKEN_FILE=/run/mnt/missing fails_with "has reported a problem" back_up
WHALE_STORE=file:/run/mnt/missing fails_with "WHALE_STORE names file:/run/mnt/missing" back_up
[[ $(last_complete) == 7 ]] || fail "a failed run counts"

echo "A destination has one writer, also if two hosts have the same name."
mkdir /run/other
cp -r /etc/whale /var/lib/whale-backup /run/other
rm /run/other/whale/backup-destination /run/other/whale-backup/claim
on_other "$backups" enable "$destination"
before=$(ls -lR --full-time "$destination")
fails_with "belongs to $HOSTNAME" back_up
fails_with "is lost, run $backups enable $(printf %q "$destination") here" back_up
[[ $(metric scheduled) == 1 && $(last_complete) == 0 ]] || fail "nobody hears of the refusal"
"$backups" disable
[[ $(ls -lR --full-time "$destination") == "$before" ]] || fail "it has changed another's destination"

echo "Without an owner, all timers run."
"$backups" enable "$destination"
back_up
fails_with "belongs to" on_other "$backups" run
mkdir "$destination/second"
"$backups" enable "$destination/second"
on_other systemctl start whale-backup.service
[[ ! -e $destination/owner && -e $destination/second/owner ]] || fail "wrong owners"

echo "An upgrade stops nothing, a removal everything, and a purge keeps the data."
[[ -z $(calls_of prerm upgrade 1)$(calls_of postrm upgrade 1) ]] || fail "an upgrade stops services"
[[ $(calls_of postinst configure 1) == *"start whale-backup.timer" ]] || fail "no timer again"
mkdir -p /etc/systemd/system/test.target.wants
for unit in "$deploy"/systemd/whale-*; do
  [[ $(calls_of prerm remove) == stop*"${unit##*/}"* ]] || fail "$unit keeps running"
  if grep -q ^WantedBy "$unit"; then ln -s "$unit" /etc/systemd/system/test.target.wants; fi
done
"$backups" disable
[[ $(metric scheduled) == 0 ]] || fail "the alert stays"
[[ ! -e $destination/second/owner ]] || fail "the claim stays"
"$deploy/debian/postrm" purge
rmdir /etc/systemd/system/test.target.wants || fail "units stay enabled"
[[ -s /var/lib/whale/store/state && -s /etc/whale/key.pem ]] || fail "data is gone"

echo "A trial on this host gets its own status, and the backup restores into it."
stop server coordinator
start_dev --replicas 1 --shards 1 --pool-bytes 72MiB --redis-port 0
whale status --wait-whole --max-wait 3m
whale restore "$destination/data" --allow-lower-versions
[[ $(whale get greeting) == hello ]] || fail "the backup has no data"
