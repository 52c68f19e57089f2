name: CI
on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: debian:12
      # Tests make network namespaces and mounts, and keep pools in /dev/shm.
      options: --privileged --init --shm-size=12g
    steps:
      - run: apt-get update && apt-get install -y bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run --all
      # The release needs the sources of the libraries that it bundles.
      - run: |
          sed -i 's/^Types: deb$/& deb-src/' /etc/apt/sources.list.d/debian.sources
          apt-get update
      - run: deploy/release.sh && test ! -e build/dist/DO_NOT_DISTRIBUTE
      - uses: actions/upload-artifact@v4
        with:
          name: whale
          path: build/dist
          if-no-files-found: error
