#!/usr/bin/env bash
# A short bench/cluster.sh over soft-RoCE, with three servers on device-dax. The
# devices are blank afterwards, and one with data is refused and keeps it.
#
# Only when named, as by `tests/full.sh hosts`: it takes several minutes.
#
# Works in the current folder. Run by tests/guest/run.sh.
set -euo pipefail
scenarios=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
guest=$scenarios/..
readonly scenarios guest
readonly SERVERS=h1=10.88.0.1,h2=10.88.0.2,h3=10.88.0.3 DATA='data of the owner'
replication=$WHALE_BUILD/bench/replication/whale_replication

is_refused() { # argument...
  if "$replication" "$@" </dev/null 2>refusal; then return 1; fi
  grep 'dax3.0 has data' refusal
}

inside() {
  # shellcheck source=tests/guest/inside.sh
  source "$guest/inside.sh"
  make_hosts 4
  local i
  for i in 0 1 2 3; do device_dax "$i"; done
  is_refused --lend /dev/dax3.0
  is_refused --hosts $SERVERS --launch 'ip netns exec {host}' \
    --memory /dev/dax3.0,/dev/dax1.0,/dev/dax2.0
  on_host 4 "$guest/../../bench/cluster.sh" $SERVERS --clients h4=10.88.0.4 --out out/report \
    --launch 'ip netns exec {host}' --bin "$WHALE_BUILD" --fabric verbs --verbs dial-ms=60000 \
    --memory /dev/dax0.0,/dev/dax1.0,/dev/dax2.0 --serve-flags '--shards 1 --spin 0' \
    --coordinator-flags '--lease 60s' --timeout 120 --verify-seconds 10 --seconds 1 \
    --records 50 --operations 100 --runs 1 --depths 2 --processes 1
  for i in 0 1 2; do "$replication" --lend "/dev/dax$i.0" </dev/null; done
}

if [[ ${1-} == --inside ]]; then
  inside
  exit
fi

mkdir -p out
truncate -s 192M nvdimm{0..3}
# Both ends of this device look blank.
echo "$DATA" | dd of=nvdimm3 bs=1M seek=8 conv=notrunc status=none
"$guest/run_in_guest.sh" --timeout 2400 --share out --nvdimm nvdimm0 --nvdimm nvdimm1 \
  --nvdimm nvdimm2 --nvdimm nvdimm3 \
  env WHALE_BUILD="$WHALE_BUILD" "$scenarios/evaluation.sh" --inside
grep -q "$DATA" nvdimm3
mkdir -p "$WHALE_BUILD/hosts/guest"
cp out/report/{report.html,results.json} "$WHALE_BUILD/hosts/guest"
jq -e '.status.survives == "power" and ([.replication[].cases[].hardware[]]
  | length >= 2 * 7 * 3 and all(endswith("survives power")))' out/report/results.json
jq -r '"RESULT: \(.outcomes); \(.replication[0].cases[0].hardware[0])"' out/report/results.json
