# An image with the program `whale`, and with etcd for its coordinators. The command
# chooses between server, coordinator and tools. The chart's jobs use curl, jq and openssl.
#   docker build -f deploy/Dockerfile -t whale .
FROM docker.io/mambaorg/micromamba AS micromamba

FROM docker.io/library/debian:12 AS toolchain
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY deploy/install_packages.sh deploy/install_toolchain.sh /tmp/
RUN /tmp/install_packages.sh --release \
 && apt-get install -y --no-install-recommends ca-certificates \
 && /tmp/install_toolchain.sh

FROM toolchain AS build
COPY . /src
RUN /src/deploy/release.sh --out /build deb

# Debian 13 would allow no rollback of kubernetes/whale.yaml. Once all members have run its
# etcd 3.5, the etcd 3.4 of Debian 12 refuses their data.
FROM docker.io/library/debian:12-slim
COPY --from=build /build/whale_*.deb /tmp/
RUN apt-get update \
 && apt-get install -y --no-install-recommends /tmp/whale_*.deb etcd-server ibverbs-providers \
      curl jq openssl \
 && rm -rf /tmp/*.deb /var/lib/apt/lists/* \
 && install -d -o whale -g whale /var/lib/whale
VOLUME /var/lib/whale
USER whale
ENTRYPOINT ["/usr/bin/whale"]
CMD ["--help"]
