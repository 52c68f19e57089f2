# An image with the program `whale`, and with etcd for its coordinators. The command
# chooses between server, coordinator and tools. The chart's jobs use curl, jq and openssl.
#   docker build -f deploy/Dockerfile -t whale .
FROM debian:12 AS build
COPY deploy/install_packages.sh /tmp/
RUN /tmp/install_packages.sh --release
COPY . /src
RUN /src/deploy/release.sh --out /build deb

FROM debian:12-slim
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
