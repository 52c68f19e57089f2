#!/bin/sh
# Makes a CA, certificates and tokens for a cluster. With --hosts, it also writes the
# finished configuration of three hosts. Needs openssl.
#
#   make_access.sh DIR NAME...
#   make_access.sh --hosts --pool-bytes SIZE [CHOICE...] DIR HOST1 HOST2 HOST3 [NAME...]
#   make_access.sh --renew DIR
#
# The servers' certificate has all HOSTs and NAMEs: the names or addresses by which the
# hosts are reached. Only you can read DIR. It gets:
#
#   ca-key.pem    signs certificates. Keep it off the cluster's hosts
#   ca.pem cert.pem key.pem tokens ROLE.token     for install_access.sh
#   application/  a certificate only for clients, and a read-write token
#   operator/     the same with an admin token
#   HOST/         with --hosts, for `install_access.sh --configure` on that host
#
# With --hosts, `. application/env` in bash or zsh lets `whale` use that directory.
# These choices are permanent; `whale serve --help` and `whale coordinator --help`
# explain them:
#
#   --workers N|auto   --shards N   --segment-bytes SIZE   --no-key-tags
#
# --reads confirmed is for hosts that may be paused. --renew signs the certificates in
# DIR for another ten years, and adds application/ and operator/ if they are missing.
set -eu
usage() { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p;}' "$0"; }
fail() { echo "$0: $*" >&2; exit 2; }
example=$(dirname "$(realpath "$0")")/example

quietly() { said=$("$@" 2>&1) || fail "$said"; }

new_key() { # FILE
  quietly openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:prime256v1 -out "$1"
}

# Signs request.pem, with the file `extensions`.
sign() { # CERTIFICATE
  quietly openssl x509 -req -in request.pem -CA ca.pem -CAkey ca-key.pem -CAcreateserial \
    -days 3650 -extfile extensions -out new.pem
  mv new.pem "$1"
  rm -f request.pem extensions ca.srl
}

sign_for_servers() { # SUBJECT_ALT_NAMES
  quietly openssl req -new -key key.pem -out request.pem -subj /CN=whale
  echo "subjectAltName=$1" >extensions
  sign cert.pem
}

# etcd trusts the same CA. It refuses this certificate for its other common name, and
# because it names no host.
write_clients() {
  mkdir -p application operator
  [ -e application/key.pem ] || new_key application/key.pem
  quietly openssl req -new -key application/key.pem -out request.pem -subj "/CN=whale client"
  echo extendedKeyUsage=clientAuth >extensions
  sign application/cert.pem
  cp ca.pem application
  cp ca.pem application/cert.pem application/key.pem operator
  cp read-write.token application/token
  cp admin.token operator/token
}

write_access() { # NAME...
  names=DNS:localhost,IP:127.0.0.1,IP:::1
  for name; do
    case $name in
      *:*) names=$names,IP:$name ;;
      *[!0-9.]*) names=$names,DNS:$name ;;
      *) names=$names,IP:$name ;;
    esac
  done
  new_key ca-key.pem
  quietly openssl req -x509 -key ca-key.pem -out ca.pem -days 3650 -subj "/CN=whale CA" \
    -addext keyUsage=critical,keyCertSign,cRLSign
  new_key key.pem
  sign_for_servers "$names"
  for role in read-only read-write server admin; do
    openssl rand -hex 24 >"$role.token"
    echo "$role $(cat "$role.token")" >>tokens
  done
  write_clients
}

renew() {
  for file in ca.pem ca-key.pem cert.pem key.pem read-write.token admin.token; do
    [ -s "$file" ] || fail "$dir/$file is missing: give the DIR that this script has made"
  done
  sign_for_servers "$(openssl x509 -in cert.pem -noout -ext subjectAltName |
    sed '1d; s/IP Address/IP/g; s/ //g')"
  write_clients
  for config in */whale.toml; do
    [ ! -e "$config" ] || cp ca.pem cert.pem "${config%/*}"
  done
}

# Prints an example, which is host 1's, for another host. Only the lists name all three.
localize() { # FILE HOST HOST1 HOST2 HOST3
  sed -e '/host2/!s/host1/@0/g; s/host\([123]\)/@\1/g' \
    -e "s/@0/$2/g; s/@1/$3/g; s/@2/$4/g; s/@3/$5/g" "$example/$1"
}

write_hosts() { # HOST1 HOST2 HOST3
  id=0
  for host; do
    id=$((id + 1))
    mkdir "$host"
    cp ca.pem cert.pem key.pem tokens server.token "$host"
    localize etcd "$host" "$@" | sed "1s/host 1/host $id/" >"$host/etcd"
    localize host1.toml "$host" "$@" |
      sed -e "1s/host 1/host $id/; s/^id = 1/id = $id/" -e "$choices" >"$host/whale.toml"
  done
  tee operator/env >application/env <<END
# Source this file in bash or zsh.
whale_files=\$(cd "\$(dirname "\${BASH_SOURCE:-\$0}")" && pwd)
export WHALE_CLUSTER=$1:7400,$2:7400,$3:7400 WHALE_TOKEN_FILE="\$whale_files/token"
export WHALE_TLS_CA="\$whale_files/ca.pem" WHALE_TLS_CERT="\$whale_files/cert.pem"
export WHALE_TLS_KEY="\$whale_files/key.pem"
END
}

check_hosts() { # HOST...
  [ $# -ge 3 ] || fail "--hosts needs the names of three hosts"
  [ -n "$has_size" ] ||
    fail "--hosts needs --pool-bytes: the memory and disk space of each server, such as 16GiB"
  for host in "$1" "$2" "$3"; do
    case $host in
      *[!A-Za-z0-9.-]* | [.-]* | '') fail "\"$host\" is neither a host name nor an IPv4 address" ;;
      application | operator | tokens) fail "DIR/$host is taken; give the host's full name" ;;
    esac
  done
  if [ "$1" = "$2" ] || [ "$1" = "$3" ] || [ "$2" = "$3" ]; then fail "a host is named twice"; fi
}

# The example has each of these keys, set or as a comment.
choose() { # FLAG VALUE PATTERN EXAMPLE
  printf '%s\n' "$2" | grep -Eqx "$3" || fail "$1 \"$2\" is not valid; write for example $1 $4"
  choices="$choices s/^#* *${1#--} = .*/${1#--} = \"$2\"/;"
}

mode=access choices='' has_size='' size='[0-9]+(\.[0-9]+)?([KMGT]iB)?'
while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) usage && exit ;;
    --hosts | --renew) mode=${1#--} ;;
    --no-key-tags) choices="$choices s/^key-tags = .*/key-tags = false/;" ;;
    --pool-bytes) choose "$1" "${2-}" "$size" 16GiB && has_size=yes && shift ;;
    --segment-bytes) choose "$1" "${2-}" "$size" 64MiB && shift ;;
    --workers) choose "$1" "${2-}" '[1-9][0-9]*|auto' 8 && shift ;;
    --shards) choose "$1" "${2-}" '[1-9][0-9]*' 24 && shift ;;
    --reads) choose "$1" "${2-}" 'leased|confirmed' confirmed && shift ;;
    -*) fail "there is no flag $1; see --help" ;;
    *) break ;;
  esac
  shift
done
if [ $# -eq 0 ] || { [ $# -eq 1 ] && [ "$mode" != renew ]; }; then
  usage >&2
  exit 2
fi
dir=$1
shift
for name; do
  case $name in -*) fail "$name belongs before the directory" ;; esac
done
[ "$mode" = hosts ] || [ -z "$choices" ] || fail "these flags need --hosts"
[ "$mode" != hosts ] || check_hosts "$@"

umask 077
if [ "$mode" = renew ]; then
  [ $# -eq 0 ] || fail "--renew keeps the names; give only the directory"
  cd "$dir"
  renew
  exit
fi
[ ! -e "$dir" ] || fail "$dir exists. A second CA would lock the cluster's clients out; --renew keeps it"
mkdir "$dir"
dir=$(realpath "$dir")
# Half a directory would block the next attempt.
trap 'rm -rf "$dir"' EXIT
cd "$dir"
write_access "$@"
[ "$mode" != hosts ] || write_hosts "$1" "$2" "$3"
trap - EXIT
