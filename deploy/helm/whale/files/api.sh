# shellcheck shell=bash
# The beginning of each script of the chart: calls to the Kubernetes API.
set -euo pipefail
shopt -s inherit_errexit
cd /tmp

fail() {
  echo "error: $*" | tee /dev/termination-log >&2
  exit 1
}

# Prints the object, or nothing if a GET finds none. Further arguments are curl's.
api() { # METHOD PATH
  local account=/var/run/secrets/kubernetes.io/serviceaccount host=$KUBERNETES_SERVICE_HOST code
  [[ $host != *:* ]] || host=[$host]
  code=$(curl --silent --show-error --noproxy '*' --max-time 10 --retry 5 --retry-connrefused \
    --cacert $account/ca.crt --header @<(echo "Authorization: Bearer $(<$account/token)") \
    --output reply.json --write-out '%{http_code}' --request "$1" "${@:3}" \
    "https://$host:$KUBERNETES_SERVICE_PORT$2") || fail "the API server does not reply"
  case $1$code in
    *20?) cat reply.json ;;
    GET404) ;;
    *403) fail "$(jq -r .message reply.json); grant that, or set rbac.create=true" ;;
    *) fail "the API server replies $code: $(jq -r .message reply.json)" ;;
  esac
}
