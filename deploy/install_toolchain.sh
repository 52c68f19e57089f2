#!/usr/bin/env bash
# Installs GCC 16 and CMake 4.4 from conda-forge, for a Debian that has older ones. They become
# the machine's default, and build against its own headers and libraries. Needs root and
# micromamba.
#
#   deploy/install_toolchain.sh          installs them
#   deploy/install_toolchain.sh ROOT     installs them on the system in that directory
#   deploy/install_toolchain.sh --check  fails if this machine's are missing or too old
#
# The files are in /opt/whale-toolchain, with launchers in /usr/local/bin. All programs of the
# machine then load this GCC's C++ library, by /etc/ld.so.conf.d/00-whale-toolchain.conf.
set -euo pipefail
readonly GCC=16 CMAKE=4.4 PREFIX=/opt/whale-toolchain

require() { # name oldest found
  [[ -z $3 ]] || ! sort --check=quiet --version-sort <<<"$2"$'\n'"$3" || return 0
  echo "Whale needs $1 $2 or later, and this machine has ${3:-none}. To get it from conda-forge," \
    "install micromamba, and run deploy/install_toolchain.sh as root." >&2
  exit 1
}

check() {
  require GCC $GCC "$(${CXX:-c++} -dumpversion 2>/dev/null)"
  require CMake $CMAKE "$(cmake --version 2>/dev/null | awk 'NR == 1 { print $3 }')"
}

create() { # directory package
  micromamba create --quiet --yes --prefix "$1" --override-channels --channel conda-forge "${@:2}"
}

install_on() { # root
  local name bin=$1/usr/local/bin machine platform
  [[ $EUID -eq 0 ]] || { echo "$0: run this as root" >&2 && exit 1; }
  command -v micromamba >/dev/null || { echo "$0: install micromamba first" >&2 && exit 1; }
  machine=$(uname -m)
  platform=linux-${machine#x86_}
  create "$1$PREFIX/gcc" "gxx_impl_$platform=$GCC"
  create "$1$PREFIX/cmake" "cmake=$CMAKE"
  # GCC would prefer conda's headers of an old glibc, and put its own directory into each program.
  rm -rf "$1$PREFIX/gcc/$machine-conda-linux-gnu/sysroot" "$1$PREFIX"/gcc/lib/gcc/*/*/specs
  # CMake would offer the libraries that it runs on to the projects that it builds.
  rm -rf "$1$PREFIX"/cmake/{include,lib/{*.so,*.a,cmake,pkgconfig}}
  for name in cc c++ gcc g++; do
    printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$PREFIX/gcc/bin/$machine-conda-linux-gnu-$name" |
      install /dev/stdin "$bin/$name"
  done
  for name in gcc-ar gcc-nm gcc-ranlib gcov; do
    ln -sf "$PREFIX/gcc/bin/$machine-conda-linux-gnu-$name" "$bin/$name"
  done
  ln -sf "$PREFIX"/cmake/bin/{cmake,cpack,ctest} "$bin"
  mkdir -p "$1$PREFIX/lib"
  cp -L "$1$PREFIX"/gcc/lib/{libstdc++.so.6,libgcc_s.so.1} "$1$PREFIX/lib"
  echo "$PREFIX/lib" >"$1/etc/ld.so.conf.d/00-whale-toolchain.conf"
  ldconfig -r "$1/"
}

case $#,${1-} in
  0,) install_on "" ;;
  1,--check) check ;;
  1,[!-]*) install_on "$(realpath -e "$1")" ;;
  *) sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$0" >&2 && exit 2 ;;
esac
