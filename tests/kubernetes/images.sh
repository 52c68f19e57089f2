#!/usr/bin/env bash
# Builds deploy/Dockerfile without a registry, on a Debian from debootstrap. Writes three
# images into DIR: whale.tar; load.tar, which adds Python; and pause.tar. Needs root and
# micromamba.
#
#   tests/kubernetes/images.sh DIR
set -euo pipefail
source=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
mkdir -p "${1:?usage: images.sh DIR}/ccache"
cd "$1"
# A store of its own, so that the machine's image `debian` stays what it is.
buildah=(buildah --root "$PWD/store" --runroot "$PWD/run" --storage-driver overlay)
build() { # NAME ARGUMENTS...
  "${buildah[@]}" build --isolation chroot --pull-never --layers --tag "$1" "${@:2}"
}

# These stand-ins have the names of the Dockerfile's bases.
debian=docker.io/library/debian:12
if ! "${buildah[@]}" inspect $debian-slim &>/dev/null; then
  rm -rf --one-file-system base
  unshare --mount debootstrap --variant=minbase bookworm base >/dev/null
  rm -rf base/dev/* base/var/cache/apt/archives/*.deb
  printf '#!/bin/sh\nexit 101\n' | install /dev/stdin base/usr/sbin/policy-rc.d
  apt-config dump | sed -n '/^Acquire::\(http::Proxy\|Check-Valid-Until\)/p' \
    >base/etc/apt/apt.conf.d/host
  printf 'FROM scratch\nCOPY . /\n' | build $debian --tag $debian-slim -f - base
fi
printf 'FROM scratch\nCOPY micromamba /bin/\n' |
  build docker.io/mambaorg/micromamba -f - "$(dirname "$(command -v micromamba)")"
echo "cache_dir = /ccache" >ccache.conf
build whale --volume "$PWD/ccache:/ccache" --volume "$PWD/ccache.conf:/etc/ccache.conf" \
  -f "$source/deploy/Dockerfile" --ignorefile "$source/deploy/Dockerfile.dockerignore" "$source"

mkdir -p small
cp /bin/busybox small
build load -f - small <<'END'
FROM localhost/whale
USER root
RUN apt-get update && apt-get install -y --no-install-recommends python3-redis
END
build pause -f - small <<'END'
FROM scratch
COPY busybox /
ENTRYPOINT ["/busybox", "sleep", "inf"]
END
for name in whale load pause; do
  rm -f $name.tar
  "${buildah[@]}" push --quiet $name "docker-archive:$name.tar:localhost/$name:latest"
done
