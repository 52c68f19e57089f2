#!/usr/bin/env bash
# Makes the Debian package of a build and checks its files, program, units,
# example configurations, the libraries for C, Python and Java, and the modules for volumes
# (deploy/install_packages.sh --tests, before the build).
#
#   deploy/test_package.sh BUILD_DIR            unpacks the package
#   deploy/test_package.sh BUILD_DIR --install  also installs it, starts the documented
#                                               set-up, and purges it (root)
set -euo pipefail
build=$(realpath "$1")
examples=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../client/example")
# shellcheck source=tests/support/cluster.sh
source "$(dirname "$0")/../tests/support/cluster.sh"
installed=0
server=
before_cleanup() { [[ -z $server ]] || { kill "$server" && wait "$server"; }; }
after_cleanup() {
  [[ $installed -eq 0 ]] || dpkg --purge whale >/dev/null ||
    echo "deploy/test_package.sh: the package is still installed" >&2
}

(cd "$work" && cpack --config "$build/CPackConfig.cmake" -G DEB >"$work/cpack.log" 2>&1) ||
  { cat "$work/cpack.log" >&2; fail "cpack failed"; }
package=$(ls "$work"/whale_*.deb)
dpkg-deb --info "$package" >"$work/info"
grep -q '^ Depends: .*libgrpc' "$work/info" || fail "no dependency on gRPC: $(cat "$work/info")"
for script in postinst prerm postrm; do grep -q $script "$work/info" || fail "no $script"; done
grep -q '^ Suggests: nbdkit, qemu-system-x86$' "$work/info" || fail "nbdkit and QEMU are not suggested"
if grep -E '^ (Depends|Recommends):' "$work/info" | grep -E 'nbdkit|qemu|pmemobj'; then
  fail "the package needs what only users of volumes need"
fi
if grep -E '^ (Depends|Recommends):.*(jre|jdk)' "$work/info"; then fail "the package needs Java"; fi

root=$work/root
release=$(dpkg-deb --field "$package" Version)
dpkg-deb -x "$package" "$root"
for file in usr/bin/whale usr/lib/systemd/system/whale-server.service \
    usr/lib/systemd/system/whale-coordinator.service \
    usr/lib/systemd/system/whale-redis.service usr/lib/sysusers.d/whale.conf \
    usr/lib/systemd/system/whale-backup.{service,timer} usr/share/whale/{scheduled_backup,push_access}.sh \
    usr/share/doc/whale/{README,CHANGELOG,operations}.md usr/share/doc/whale/example/host1.toml \
    usr/share/doc/whale/licenses/{libcli11,libsimdjson,libtomlplusplus,libutfcpp,libxxhash,nlohmann-json3}-dev \
    usr/share/java/whale.jar usr/lib/libwhale_jni.so usr/share/whale/ycsb/{WhaleDB.java,add_binding.sh} \
    "usr/share/maven-repo/whale/whale/$release/whale-$release"{.pom,.jar,-sources.jar} \
    usr/share/maven-repo/whale/whale/0.16.0/whale-0.16.0.{pom,jar} \
    usr/share/doc/whale/{copyright,changelog.gz} usr/share/whale/bench/{{here,sweep}.sh,cluster/here.py} \
    usr/share/whale/whale.json usr/share/whale/alerts.yaml usr/share/whale/restore_drill.sh; do
  [[ -s $root/$file ]] || fail "$file is not in the package"
done
# The manual's links must lead somewhere.
while IFS=: read -r page link; do
  [[ -e ${page%/*}/$link ]] || fail "${page#"$root"} links to $link, which is missing"
done < <(grep -roP --include='*.md' '\]\(\K[^):# ]+(?=[#)])' "$root/usr/share/doc/whale")
for module in "$build"/tools/*.so; do
  compgen -G "$root/usr/lib*/whale/${module##*/}" >/dev/null ||
    compgen -G "$root/usr/lib/*/whale/${module##*/}" >/dev/null ||
    fail "${module##*/} is not in the package"
done
for unit in server redis; do
  grep -q '^LimitMEMLOCK=infinity$' "$root/usr/lib/systemd/system/whale-$unit.service" ||
    fail "the unit whale-$unit limits locked memory"
done
if find "$root" -type f -perm /022 | grep -q .; then fail "files that others may write"; fi
"$root/usr/bin/whale" --version

# The report of a crash names functions, even after an upgrade has replaced the program's file.
readelf --notes --sections --wide "$root/usr/bin/whale" >"$work/sections"
grep -q 'Build ID' "$work/sections" || fail "the program has no build id"
if grep -q '\.debug_info' "$work/sections"; then fail "the program has debug sections"; fi
ulimit -c 0
ln "$root/usr/bin/whale" "$work/replaced"
whale=$work/replaced start_coordinator
await test -s "$logs/coordinator.log"
rm "$work/replaced"
stop -SEGV coordinator || true
sed '1,/has crashed with SIGSEGV/d' "$logs/coordinator.log" | grep '^whale::' >/dev/null ||
  fail "the report of a crash names no function: $(cat "$logs/coordinator.log")"

# Intermediate code of link-time optimization would tie users to one compiler.
for archive in "$root"/usr/lib*/libwhale_*.a; do
  if ! readelf --sections --wide "$archive" >"$work/sections" || grep -q '\.gnu\.lto_' "$work/sections"; then
    fail "${archive##*/} has more than machine code"
  fi
done

# All commands must know every key of the examples. They stop at the first file or
# group that this machine lacks. For a secret's file, they hide the missing part of its path.
for config in "$root"/usr/share/doc/whale/example/host*.toml; do
  for command in coordinator serve redis; do
    said=$("$root/usr/bin/whale" "$command" --config "$config" 2>&1) && fail "$command started"
    grep -Eq '/etc/(whale/|\*\*\*: No such file)|no group "whale"' <<<"$said" ||
      fail "$command --config $config: $said"
  done
done

# The program must find its modules where the package has them.
use_volumes() { # whale
  local bank=$build/tests/process_test_pmem_bank
  "$1" volume run --volume pool --pool "$work/pool" -- "$bank" "$work/pool" 1 1
  exec 3< <(exec "$1" volume serve disk --size 1MiB --socket "$work/disk.sock" --json)
  server=$!
  qemu-io -f raw -c 'write -f 0 4k' "$(head -n 1 <&3 | jq -r .uri)"
  kill "$server"
  wait "$server"
  server=
}

# Runs the examples for C++, C, Python and Java on a cluster of the package's program.
use_libraries() { # whale
  cc -std=c11 -Wall -Wextra -Wpedantic -Werror "$examples/main.c" \
    $(pkg-config --cflags --libs whale) -o "$work/c_example"
  cmake -S "$examples" -B "$work/cpp" -G Ninja -DCMAKE_PREFIX_PATH="${1%/bin/whale}" >/dev/null
  cmake --build "$work/cpp" --target whale_example
  whale=$1 start_dev --redis-port 0 --pool-bytes 256MiB
  "$work/cpp/whale_example" --cluster "127.0.0.1:$port"
  "$work/c_example" "127.0.0.1:$port"
  (cd / && /usr/bin/python3 -B "$examples/main.py" "127.0.0.1:$port")
  env -u LD_LIBRARY_PATH java -cp "${1%/bin/whale}/share/java/whale.jar" "$examples/Main.java" "127.0.0.1:$port"
  # An application has a copy of the jar, which finds the library where the JVM looks.
  cp "$root/usr/share/java/whale.jar" "$work/copy.jar"
  java -cp "$work/copy.jar" "$examples/Main.java" "127.0.0.1:$port"
  WHALE_CLUSTER=127.0.0.1:$port use_volumes "$1"
  stop dev
}

if [[ ${2-} != --install ]]; then
  pkgconfig=$(dirname "$(find "$root" -name whale.pc)")
  PKG_CONFIG_PATH=$pkgconfig LD_LIBRARY_PATH=$(dirname "$pkgconfig") \
    PYTHONPATH=$root/usr/lib/python3/dist-packages use_libraries "$root/usr/bin/whale"
else
  dpkg-query -W whale >/dev/null 2>&1 && fail "whale is installed already"
  installed=1
  dpkg -i "$package" >/dev/null
  getent passwd whale >/dev/null || fail "no user whale"
  /usr/bin/whale --version
  use_libraries /usr/bin/whale
  "$(dirname "${BASH_SOURCE[0]}")/../tests/process/setup_test.sh" /usr/bin/whale
  if command -v systemd-analyze >/dev/null; then
    systemd-analyze verify whale-{server,coordinator,redis,backup}.service whale-backup.timer
  fi
fi
echo "the package is good"
