#!/bin/sh
# Runs a program of the archive with the archive's own dynamic loader and libraries. It sets
# no LD_LIBRARY_PATH, which would break children such as ssh.
self=$(readlink -f -- "$0") || exit
name=${self##*/}
root=${self%/*/*}

if [ "$name" = openssl ]; then
  export OPENSSL_CONF="$root/fallback/openssl.cnf"
elif ! command -v openssl >/dev/null; then
  export PATH="$PATH:$root/fallback"
fi
# Debian's OpenSSL looks for the system's CAs only in /usr/lib/ssl.
if [ -z "${SSL_CERT_FILE-}" ] && [ ! -d /usr/lib/ssl ]; then
  for file in /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem /etc/pki/tls/cert.pem; do
    [ ! -r "$file" ] || export SSL_CERT_FILE="$file"
  done
fi

# A preloaded driver registers with libibverbs, which then needs no /etc/libibverbs.d.
# shellcheck disable=SC2016  # the loader expands it
exec "$root/libexec/$name" --library-path '$ORIGIN' --preload '@DRIVERS@' --argv0 "$0" \
  "$root/lib/$name" "$@"
