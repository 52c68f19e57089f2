# shellcheck shell=bash
# The beginning of each script of the chart: calls to the Kubernetes API and to Whale.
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
  [[ $NAMESPACE == "$RELEASE_NAMESPACE" ]] || fail "this release is a copy from the namespace" \
    "$RELEASE_NAMESPACE; to use it, follow \"Copy a namespace\" in docs/kubernetes.md"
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

apply() { # PATH FILE
  api PATCH "$1?fieldManager=whale&force=true" --data-binary "@$2" \
    --header 'Content-Type: application/apply-patch+yaml' >/dev/null
}

# Writes sets.json, with the keys server and coordinator for those that exist.
read_statefulsets() {
  for set in "$NAME" "$NAME-coordinator"; do
    api GET "/apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$set"
  done | jq -s 'INDEX(.metadata.labels["app.kubernetes.io/component"])' >sets.json
}

# For jq: the last value of a flag in a list of arguments, or null.
# shellcheck disable=SC2016,SC2034
JQ_FLAG='def flag($name): [join(" ") | scan("--\($name)[= ]([^ ]+)")[]] | last;'

# Writes status.json if the cluster replies and has been formed.
has_cluster() {
  whale status --json --timeout 10s >next.json && jq -e '.shards != []' next.json >/dev/null &&
    mv next.json status.json
}
