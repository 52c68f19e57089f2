#!/usr/bin/env bash
# The archive's install.sh, on a host with its own /usr, /etc and /var/lib. The program and
# systemd are stand-ins; tests/life/ has real ones. Needs root; exits with 77 otherwise.
set -Eeuo pipefail
if [[ ${1-} != --inside ]]; then
  unshare --mount true 2>/dev/null || { echo "skipped: needs root"; exit 77; }
  exec unshare --mount "$0" --inside
fi
trap 'echo "FAILED in line $LINENO: $BASH_COMMAND" >&2' ERR
deploy=$(realpath "$(dirname "$0")/../../deploy")
place=/usr/outer/inner timer=/etc/systemd/system/timers.target.wants/whale-backup.timer

umask 022
mount -t tmpfs -o mode=755 none /run
for directory in /usr /etc /var/lib; do
  mkdir -p /run/{upper,work}$directory
  mount -t overlay none $directory \
    -o lowerdir=$directory,upperdir=/run/upper$directory,workdir=/run/work$directory
done
rm -rf /usr/{bin,share,share/doc}/whale $timer
mkdir -p /run/{bin,systemd/system} /etc/whale ${timer%/*}
for name in systemctl systemd-sysusers; do
  install /dev/stdin /run/bin/$name <<END
#!/bin/sh
echo "\$*" >>/run/calls
[ "\$2" != is-enabled ] || [ -L $timer ]
END
done
PATH=/run/bin:$PATH

unpack() { # DIRECTORY RELEASE
  install -D -t "$1" "$deploy/release/install.sh"
  install -D -t "$1/lib/systemd/system" "$deploy"/systemd/whale-*
  install -D "$deploy/systemd/whale.sysusers" "$1/lib/sysusers.d/whale.conf"
  for file in bin/whale share/whale/{script,"only-$2"/script} share/doc/whale/page; do
    printf '#!/bin/sh\necho %s\n' "$2" | install -D /dev/stdin "$1/$file"
  done
}
refuses() { # TEXT COMMAND...
  local said code=0
  said=$("${@:2}" 2>&1) || code=$?
  [[ $code == 2 && $said == *"$1"* && ! -e /usr/share/whale && ! -e /run/calls ]] ||
    { echo "${*:2} must refuse with '$1', and change nothing: $said" && exit 1; }
}
unpack $place/old old
unpack "$place/new [1]" new
unpack /run/elsewhere old
old=$place/old/install.sh new="$place/new [1]/install.sh"

echo "It refuses a place that others may change, or that the services cannot reach."
for path in /usr /usr/outer $place $place/old{,/share/whale/script}; do
  for change in "chmod g+w" "chmod o+w" "chown 1234"; do
    $change "$path"
    refuses "others may change $path," $old
    chown 0 "$path"
    chmod 755 "$path"
  done
done
chmod 700 /usr/outer
refuses "cannot enter /usr/outer" $old
chmod 755 /usr/outer
for path in $place/old/bin{,/whale}; do
  chmod 700 "$path"
  refuses "the user whale cannot run" $old
  chmod 755 "$path"
done
refuses "unpack the archive in /opt" /run/elsewhere/install.sh
touch /usr/bin/whale
refuses "apt remove whale" $old
refuses "apt remove whale" $old --remove
rm /usr/bin/whale

echo "It starts only a timer that was enabled, and an upgrade leaves nothing of the old release."
$old
[[ $(/usr/bin/whale) == old && $(</run/calls) != *start* ]]
ln -s /usr/lib/systemd/system/whale-backup.timer $timer
touch /etc/whale/{backup-destination,key.pem}
for _ in 1 2; do "$new"; done
[[ $(tail -n 1 /run/calls) == "start whale-backup.timer" && $(</run/calls) != *stop* ]]
[[ $(/usr/bin/whale) == new && $(/usr/share/whale/script) == new && $($place/old/share/whale/script) == old ]]
[[ ! -e /usr/share/whale/only-old && -e $timer ]]

echo "A later package cannot unpack into the archive, and the purge of an earlier one ends nothing."
[[ -z $(find /usr/share/{,doc/}whale -type l -xtype d) ]]
"$deploy/debian/postrm" purge
[[ -e $timer && -e /etc/whale/backup-destination ]]

echo "A removal stops all, keeps the secrets, and can be repeated."
for _ in 1 2; do $old --remove; done
for unit in "$deploy"/systemd/whale-*; do grep -qx "stop ${unit##*/}" /run/calls; done
[[ ! -L $timer && ! -L /usr/bin/whale && ! -e /usr/share/whale && -e /etc/whale/key.pem ]]
