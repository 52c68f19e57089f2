# shellcheck shell=bash
# `helm test`: all replicas serve, a key can be written, and a lost node is survived.
timeout 120 whale status --wait-whole || fail "not all replicas serve"
key=helm-test-$SRANDOM
whale put "$key" hello --ttl 1h
[[ $(whale get "$key") == hello ]] || fail "the key has another value"
whale delete "$key"
until whale status --check-host-loss || [[ $IS_REDUNDANT == false ]]; do
  [[ $SECONDS -lt 150 ]] || fail "the loss of a node would stop the cluster"
  sleep 2
done
