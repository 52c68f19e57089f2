# shellcheck shell=bash
# Puts Kubernetes, Helm and CoreDNS from conda-forge on the PATH, and installs them once.
# Exits with 77 if that is not possible.
cache=${XDG_CACHE_HOME:-$HOME/.cache}/whale-kubernetes
if [[ ! -e $cache/tools/complete ]]; then
  command -v micromamba >/dev/null || { echo "skipped: needs micromamba" && exit 77; }
  rm -rf "$cache/tools"
  micromamba create --quiet --yes --prefix "$cache/tools" --override-channels \
    --channel conda-forge kubernetes=1.34 kubernetes-helm=4 coredns ||
    { echo "skipped: cannot fetch Kubernetes" && exit 77; }
  touch "$cache/tools/complete"
fi
export PATH=$cache/tools/bin:$PATH

# Writes the API server's certificate, the admin's token and `config` into this directory.
make_api_access() { # IP PORT
  openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out ca.crt -subj /CN=kube \
    -addext "subjectAltName=IP:$1,IP:10.90.0.1" 2>/dev/null
  openssl rand -hex 16 >token
  echo "$(<token),admin,admin,system:masters" >tokens
  cat >config <<END
apiVersion: v1
kind: Config
current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
users: [{name: u, user: {token: "$(<token)"}}]
clusters: [{name: c, cluster: {server: "https://$1:$2", certificate-authority: $PWD/ca.crt}}]
END
}

# shellcheck disable=SC2034
api_store=(etcd --data-dir etcd --unsafe-no-fsync)
# shellcheck disable=SC2034
api_server=(kube-apiserver --token-auth-file tokens --authorization-mode RBAC
  --tls-cert-file ca.crt --tls-private-key-file key.pem --advertise-address 10.88.0.1
  --service-cluster-ip-range 10.90.0.0/24 --service-account-issuer kube
  --service-account-key-file key.pem --service-account-signing-key-file key.pem
  --kubelet-preferred-address-types InternalIP --etcd-servers http://127.0.0.1:2379)

await() { # COMMAND...
  local end=$((SECONDS + 240))
  until "$@" &>/dev/null; do
    [[ $SECONDS -lt $end ]] || { "$@" || return 1; }
    sleep 0.5
  done
}
