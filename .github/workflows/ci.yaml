name: CI
on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  schedule:
    - cron: "17 2 * * 1"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: debian:12
      # Tests make network namespaces and mounts, and keep pools in /dev/shm.
      options: --privileged --init --shm-size=12g
    steps:
      - run: apt-get update && apt-get install -y bzip2 ca-certificates git
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: deploy/install_toolchain.sh
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # Each change passes the gate. All stages run weekly, on request, and for a release.
      - run: .ci/run
        id: gate
        if: github.event_name == 'pull_request' || (github.event_name == 'push' && github.ref_type == 'branch')
      - run: .ci/run --all
        if: steps.gate.outcome == 'skipped'
      # The release needs the sources of the libraries that it bundles.
      - run: |
          sed -i 's/^Types: deb$/& deb-src/' /etc/apt/sources.list.d/debian.sources
          apt-get update
      - run: deploy/release.sh && test ! -e build/dist/DO_NOT_DISTRIBUTE
      - uses: actions/upload-artifact@v7
        with:
          name: whale
          path: build/dist
          if-no-files-found: error

  # The README's two commands on Arm hardware, and the files of a release for it.
  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init --shm-size=12g
    steps:
      - run: apt-get update && apt-get install -y bzip2 ca-certificates git
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: deploy/install_toolchain.sh
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: deploy/quickstart.sh
      - run: tests/run.sh
      - run: |
          sed -i 's/^Types: deb$/& deb-src/' /etc/apt/sources.list.d/debian.sources
          apt-get update
      - run: deploy/release.sh && test ! -e build/dist/DO_NOT_DISTRIBUTE
      - run: tests/install/archive.sh build/dist/*.tar.gz
      - uses: actions/upload-artifact@v7
        with:
          name: whale-arm64
          path: build/dist
          if-no-files-found: error

  # Without a container, so with Ubuntu's own libraries.
  ubuntu:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: sudo env "PATH=$PATH" deploy/install_toolchain.sh
      - run: deploy/quickstart.sh
