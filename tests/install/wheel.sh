#!/usr/bin/env bash
# Installs the wheel of deploy/release.sh by pip, and uses it on a cluster with TLS: by
# itself, and in programs that have another gRPC.
#
#   tests/install/wheel.sh WHEEL WHALE [--alone]
#
# With --alone, this system must have no gRPC. WHALE is then the archive's program.
set -euo pipefail
wheel=$(realpath "${1:?usage: wheel.sh WHEEL WHALE [--alone]}")
whale=$(realpath "$2")
support=$(realpath "$(dirname "$0")/../support")
# shellcheck source=tests/support/cluster.sh
source "$support/cluster.sh"
cd "$work"
start_dev --tls --fabric tcp --dir "$work/data" --redis-port 0 --pool-bytes 256MiB
/usr/bin/python3 -m pip install --quiet --root-user-action ignore --no-index --target site "$wheel"

put_between() { # Python before, and after
  env -u LD_LIBRARY_PATH PYTHONPATH=site /usr/bin/python3 - <<END
$1
import whale
with whale.connect("127.0.0.1:$port", timeout=120, tls_ca="data/tls/ca.pem",
                   tls_cert="data/tls/cert.pem", tls_key="data/tls/key.pem",
                   token=open("data/tls/admin.token").read().strip()) as client:
    client.put("key", "$RANDOM")
    $2
    client.put("key", "value")
    assert client.get("key") == b"value"
END
}

put_between '' "assert all('$work/site' in line for line in open('/proc/self/maps')
  if any(name in line for name in ('libwhale', 'grpc', 'protobuf', 'absl', 'gnutls')))"
if [[ ${3-} == --alone ]]; then
  if ldconfig -p | grep libgrpc; then echo "$0: this system has gRPC" >&2 && exit 1; fi
else
  use_grpc="import grpc, ssl; grpc.channel_ready_future(grpc.secure_channel('127.0.0.1:$port',
    grpc.ssl_channel_credentials(*(open(f'data/tls/{name}.pem', 'rb').read()
                                   for name in ('ca', 'key', 'cert'))))).result(120)"
  put_between "$use_grpc" "$use_grpc"
  put_between '' "$use_grpc"
  put_between 'import ctypes; other = ctypes.CDLL("libgrpc.so", ctypes.RTLD_GLOBAL)' \
    'assert not other.grpc_is_initialized()'
  "$support/clashing_grpc.sh" "$work/libgrpc.so.999"
  load_clashing="import ctypes; assert ctypes.CDLL('$work/libgrpc.so.999').has_own_objects()"
  put_between "$load_clashing" ''
  put_between '' "$load_clashing"
  if readelf -d site/whale/lib/libwhale.so.0 site/whale/lib/whale/* | grep RUNPATH; then
    fail "a RUNPATH hides the libstdc++ of a Python of conda"
  fi
fi
echo "the wheel is good"
