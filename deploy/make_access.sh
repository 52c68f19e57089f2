#!/bin/sh
# Makes all that a cluster needs to know who is who: an authority, a certificate
# for all names given, and a token for each role. Needs the program openssl.
#
#   deploy/make_access.sh DIR NAME...
#
# NAMEs are those by which clients and servers reach the hosts. Addresses are
# possible, too. ca-key.pem signs further certificates: keep it where no cluster is.
# Only you can read the files. install_access.sh installs them for a host's services.
set -eu
if [ $# -lt 2 ]; then
  sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p;}' "$0" >&2
  exit 2
fi
dir=$1
shift
umask 077
mkdir "$dir"
cd "$dir"

names=DNS:localhost,IP:127.0.0.1,IP:::1
for name in "$@"; do
  case $name in
    *:* | *[0-9].[0-9]*.[0-9]*.[0-9]*) names=$names,IP:$name ;;
    *) names=$names,DNS:$name ;;
  esac
done
echo "subjectAltName=$names" >names

key='-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes'
# shellcheck disable=SC2086
{
  openssl req -x509 $key -keyout ca-key.pem -out ca.pem -days 3650 -subj "/CN=whale CA" \
    -addext keyUsage=critical,keyCertSign,cRLSign
  openssl req $key -keyout key.pem -out request.pem -subj "/CN=whale"
  openssl x509 -req -in request.pem -CA ca.pem -CAkey ca-key.pem -CAcreateserial \
    -days 3650 -extfile names -out cert.pem
} 2>openssl.log || { cat openssl.log >&2; exit 1; }
for role in read-only read-write server admin; do
  openssl rand -hex 24 >"$role.token"
  echo "$role $(cat "$role.token")" >>tokens
done
rm -f request.pem names openssl.log ca.srl
