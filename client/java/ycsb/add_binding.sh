#!/usr/bin/env bash
# Adds the binding `whale` to an installed YCSB, 0.17 or later. Needs a JDK. It may be repeated.
#
#   add_binding.sh [--jar WHALE_JAR] [YCSB_DIR]
#
#   YCSB_DIR   an unpacked release, or a checkout whose core is built (default: $YCSB_HOME)
#   --jar      Whale's Java client (default: that of this installation, or of build/release)
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
usage() { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$0"; }
fail() { echo "${0##*/}: $1" >&2 && exit 2; }

ycsb=''
jar=$here/../../java/whale.jar
[[ -f $jar ]] || jar=$here/../../../build/release/client/java/whale.jar
while [[ $# -gt 0 ]]; do
  case $1 in
    --jar) jar=${2:?--jar needs a file} && shift ;;
    -h | --help) usage && exit ;;
    -*) fail "there is no flag $1; see --help" ;;
    *) if [[ -z $ycsb ]]; then ycsb=$1; else fail "too many arguments: $1"; fi ;;
  esac
  shift
done
ycsb=${ycsb:-${YCSB_HOME-}}
[[ -n $ycsb ]] || fail "name YCSB's directory, or set YCSB_HOME"
list=$ycsb/bin/bindings.properties
PATH=${JAVA_HOME:+$JAVA_HOME/bin:}$PATH

[[ -f $list ]] || fail "$ycsb is not YCSB's directory: bin/bindings.properties is missing"
[[ -w $list && -w $ycsb ]] || fail "you may not write to $ycsb; run this as its owner"
command -v javac >/dev/null || fail "javac is missing; install a JDK, such as default-jdk-headless"
[[ -f $jar ]] || fail "$jar is missing; run deploy/build.sh --sdk, or give --jar"
jar=$(realpath "$jar")
# ycsb.sh tells the two layouts apart in this way.
if [[ -f $ycsb/pom.xml ]]; then
  core=$ycsb/core/target binding=$ycsb/whale/target
else
  core=$ycsb/lib binding=$ycsb/whale-binding/lib
fi
jars=("$core"/*.jar)
[[ -f ${jars[0]} ]] || fail "$core has no jar; build YCSB's core first, or unpack a release"

classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT
javac -J-XX:TieredStopAtLevel=1 -proc:none -Xmaxerrs 3 -cp "$jar:$core/*" -d "$classes" \
  "$here/WhaleDB.java" || fail "the binding does not compile; it needs YCSB 0.17 or later"
mkdir -p "$binding"
jar cf "$binding/whale-binding.jar" -C "$classes" .
# A link follows upgrades, and lets the jar find its native library.
[[ $jar -ef $binding/whale.jar ]] || ln -sf "$jar" "$binding/whale.jar"
# YCSB's list ends without a newline.
grep -q '^whale:' "$list" || printf '\nwhale:whale.ycsb.WhaleDB\n' >>"$list"
# The launcher in Python has a table of its own.
launcher=$ycsb/bin/ycsb
if [[ -f $ycsb/pom.xml ]]; then
  echo "In a checkout, use bin/ycsb.sh: bin/ycsb runs only the modules of YCSB's own POM."
elif [[ -f $launcher ]] && ! grep -q '^ *"whale" *:' "$launcher"; then
  grep -q '^DATABASES = {' "$launcher" ||
    fail "$launcher has no table DATABASES; use bin/ycsb.sh, which now knows Whale"
  sed -i 's/^DATABASES = {/&\n    "whale"        : "whale.ycsb.WhaleDB",/' "$launcher"
fi
echo "Added the binding to YCSB. In its directory, run:"
echo "  bin/ycsb.sh load whale -P workloads/workloada -p whale.cluster=127.0.0.1:7400"
