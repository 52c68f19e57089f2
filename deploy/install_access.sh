#!/bin/sh
# Installs the files of make_access.sh for the services of this host, which run as the
# user whale. Needs root.
#
#   install_access.sh [--configure] DIR [DESTINATION]
#
# DESTINATION is /etc/whale by default. Run it again to install renewed certificates:
# running processes read them without a restart. The CA's key and the token files of
# clients and operators are not installed.
#
# --configure sets up a new host from its directory of `make_access.sh --hosts`. It also
# installs whale.toml and /etc/default/etcd, and restarts etcd. It replaces no other settings.
set -eu
usage() { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p;}' "$0"; }
fail() { echo "$0: $*" >&2; exit 2; }
case ${1-} in -h | --help) usage; exit 0 ;; esac
configure=
if [ "${1-}" = --configure ]; then
  configure=yes
  shift
fi
if [ $# -lt 1 ] || [ $# -gt 2 ]; then
  usage >&2
  exit 2
fi
from=$1
to=${2-/etc/whale}

[ "$(id -u)" -eq 0 ] || fail "run this as root"
getent passwd whale >/dev/null ||
  fail "there is no user whale: install the package, or run useradd --system whale"
for file in ca.pem cert.pem key.pem tokens server.token; do
  [ -s "$from/$file" ] || fail "$from/$file is missing or empty: make_access.sh makes it"
done

check_unset() { # FILE INSTALLED
  [ -s "$from/$1" ] ||
    fail "$from/$1 is missing: give this host's directory of make_access.sh --hosts"
  if grep -qs '^ *[^# ]' "$2" && ! cmp -s "$from/$1" "$2"; then
    fail "$2 has other settings; move it away, or leave out --configure to install only certificates and tokens"
  fi
}
if [ -n "$configure" ]; then
  [ "$to" = /etc/whale ] || fail "the files of --configure are for /etc/whale"
  getent passwd etcd >/dev/null || fail "there is no user etcd: install the package etcd-server"
  check_unset whale.toml "$to/whale.toml"
  check_unset etcd /etc/default/etcd
fi

# A rename, so that no process reads half a file.
put() { # FILE OWNER MODE
  install -o "$2" -g whale -m "$3" "$from/$1" "$to/.$1.new"
  mv -f "$to/.$1.new" "$to/$1"
}
install -d -m 755 "$to"
put ca.pem root 644
put cert.pem root 644
# The group also has etcd, which needs the key, but no token.
put key.pem root 640
put tokens whale 400
put server.token whale 400
[ -n "$configure" ] || exit 0

put whale.toml root 644
install -m 644 "$from/etcd" /etc/default/etcd
usermod --append --groups whale etcd
# Debian has started etcd with its own settings. It now waits for a second member.
systemctl restart --no-block etcd
