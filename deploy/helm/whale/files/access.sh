# shellcheck shell=bash
# Creates the Secrets that are missing, and checks those of the user. The chart's own
# certificates are issued again if they lack a name or expire within 90 days.
umask 077
secrets=/api/v1/namespaces/$NAMESPACE/secrets
read -ra names <<<"$DNS_NAMES"
roles=(read-only read-write server admin)
new_key=(-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes)

load() { # SECRET DIRECTORY: one file for each key
  mkdir "$2"
  api GET "$secrets/$1" | jq -r '.data // {} | to_entries[] | "\(.key) \(.value)"' |
    while read -r key value; do base64 -d <<<"$value" >"$2/$key"; done
}

save() { # SECRET DIRECTORY
  for file in "$2"/*; do
    jq -n --arg key "${file##*/}" --rawfile text "$file" '{($key): ($text | @base64)}'
  done | jq -s --arg name "$1" '{apiVersion: "v1", kind: "Secret", data: add,
    metadata: {name: $name, labels: {"whale-store": "\(env.NAME)-state"}}}' >secret.json
  apply "$secrets/$1" secret.json
  echo "wrote the Secret $1"
}

require() { # VALUE SECRET DIRECTORY KEY...
  for key in "${@:4}"; do
    [[ -s $3/$key ]] || fail "the Secret $2 is missing, or has no key $key; add it, or change $1"
  done
}

lacking_names() {
  for host in "$@"; do
    [[ $(openssl x509 -in tls/tls.crt -noout -checkhost "$host") == *"does match"* ]] ||
      printf '%s ' "$host"
  done
}

is_current() { # DIRECTORY
  openssl verify -attime $((EPOCHSECONDS + 90 * 86400)) -CAfile ca/tls.crt "$1/tls.crt" &>/dev/null
}

issue() { # DIRECTORY EXTENSION
  openssl req -x509 "${new_key[@]}" -keyout "$1/tls.key" -out "$1/tls.crt" -days 3650 \
    -CA ca/tls.crt -CAkey ca/tls.key -subj "/CN=whale $1" \
    -addext basicConstraints=critical,CA:FALSE -addext "$2"
  cp ca/tls.crt "$1/ca.crt"
}

load "$TOKENS" tokens
if [[ -z $HAS_OWN_TOKENS && ! -e tokens/tokens ]]; then
  for role in "${roles[@]}"; do
    printf %s "$(openssl rand -hex 24)" >"tokens/$role"
    echo "$role $(<"tokens/$role") # the chart" >>tokens/tokens
  done
  save "$TOKENS" tokens
fi
require tokens.existingSecret "$TOKENS" tokens tokens "${roles[@]}"

load "$TLS" tls
if [[ -n $HAS_OWN_TLS ]]; then
  require tls.existingSecret "$TLS" tls ca.crt tls.crt tls.key
  lacking=$(lacking_names "${names[@]}")
  [[ -z $lacking ]] || fail "the certificate in the Secret $TLS lacks the names ${lacking% };" \
    "issue it with them, or change tls.existingSecret"
  exit 0
fi

load "$NAME-ca" ca
if [[ ! -e ca/tls.key ]]; then
  [[ ! -e tls/tls.crt ]] || fail "the Secret $NAME-ca is gone, and a new CA would lock all" \
    "clients out; put it back, or set tls.existingSecret=$TLS"
  openssl req -x509 "${new_key[@]}" -keyout ca/tls.key -out ca/tls.crt -days 10950 \
    -subj "/CN=whale CA" -addext keyUsage=critical,keyCertSign,cRLSign
  save "$NAME-ca" ca
fi
if ! is_current tls || [[ -n $(lacking_names "${names[@]}") ]]; then
  issue tls "subjectAltName=$(printf 'DNS:%s,' "${names[@]}")$MORE_NAMES"
  save "$TLS" tls
fi
load "$NAME-client" client
if ! is_current client || ! cmp -s tokens/read-write client/token; then
  issue client extendedKeyUsage=clientAuth
  cp tokens/read-write client/token
  save "$NAME-client" client
fi
