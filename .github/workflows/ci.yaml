name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # As a newcomer runs it: without root, packages or git history.
  test:
    strategy:
      fail-fast: false
      matrix:
        go: ["1.26", stable] # The oldest supported Go, and the newest.
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: ${{ matrix.go }}
      - run: STRICT=1 make test

  # .ci/run installs Debian packages and runs STRICT=1 make ci.
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The tests make namespaces, control groups and loop devices, and mount overlays below the volumes.
    # Debian's release pins the versions of containerd and runc.
    container:
      image: golang:1.26-bookworm
      options: --privileged --cgroupns=host --init
      volumes: ["/dev:/dev", "/lib/modules:/lib/modules:ro", /tmp, /var/lib/conclave-kube]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The tests build the released commits.
          persist-credentials: false
      - uses: ./.github/actions/debian
        with:
          cache: ci
      - run: .ci/run

  vulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true # An older patch release has known faults of its own.
      - run: make vulncheck
