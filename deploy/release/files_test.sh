#!/usr/bin/env bash
# The wheel's tag, and the notices and sources of bundled libraries, on small files made here.
# apt-get is a stand-in that fetches nothing.
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
command -v dpkg-query >/dev/null || { echo "skipped: a release is made on Debian" && exit 77; }
# shellcheck source=deploy/release/libraries.sh
source "$here/libraries.sh"
work=$(mktemp -d "${TMPDIR:-/tmp}/whale-release-test.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'echo "FAILED in line $LINENO: $BASH_COMMAND" >&2' ERR
cd "$work"

# Makes VERSION.so, which needs a symbol of that version from libVERSION.so.
make_user_of() { # VERSION
  echo "$1 { global: f; };" >versions
  cc -shared -fPIC -nostdlib -Wl,--version-script=versions -o "lib$1.so" -xc - <<<'void f() {}'
  cc -shared -fPIC -nostdlib -o "$1.so" -xc - -L. "-l$1" <<<'void f(); void g() { f(); }'
}
for version in GLIBC_2.17 GLIBC_2.38 GLIBCXX_3.4.{29,30,32}; do make_user_of "$version"; done
[[ $(manylinux_of GLIBC_2.17.so GLIBCXX_3.4.29.so libGLIBC_2.38.so) == 34 ]]
[[ $(manylinux_of GLIBC_2.17.so GLIBCXX_3.4.30.so) == 35 ]]
[[ $(manylinux_of GLIBC_2.38.so GLIBCXX_3.4.30.so) == 38 ]]
[[ "glibc 2.$(manylinux_of GLIBCXX_3.4.32.so)" == "$(getconf GNU_LIBC_VERSION)" ]]

mkdir bin
cat >bin/apt-get <<'END'
#!/bin/bash
for word; do
  [[ $word != "${DROPPED-none}"=* ]] || { echo "E: no $word" && exit 100; }
  [[ $word != *=* ]] || touch "$word.dsc"
done
END
cat >bin/apt-cache <<'END'
#!/bin/bash
printf '%s:\n  Installed: 1\n  Candidate: %s\n' libc6 2 libxxhash-dev 1
END
chmod +x bin/*
PATH=$work/bin:$PATH

copy_licenses whale-1/share/licenses "$(cc -print-file-name=libc.so.6)" 2>said
grep -q 'only-upgrade libc6$' said
grep -q 'Lesser General Public' whale-1/share/licenses/libc6
copy_licenses whale/lib/licenses "$(cc -print-file-name=libgnutls.so.30)" 2>said
echo 'permissive=1' >>whale/lib/licenses/SOURCES
tar -czf whale-1-linux-x86_64.tar.gz whale-1
/usr/bin/python3 -m zipfile --create whale-1.whl whale

"$here/sources.sh" 1
[[ $(tar -tf whale-1-sources.tar | sed -n 's/.*\/\(.*\)=.*/\1/p' | xargs) == 'glibc gnutls28' ]]
DROPPED=gnutls28 "$here/sources.sh" 1
[[ ! -e whale-1-sources.tar ]]
grep -q 'must not be distributed: whale-1-linux-x86_64.tar.gz whale-1.whl' DO_NOT_DISTRIBUTE
grep -q '^E: no gnutls28=' DO_NOT_DISTRIBUTE
"$here/sources.sh" 1
[[ -e whale-1-sources.tar && ! -e DO_NOT_DISTRIBUTE ]]
