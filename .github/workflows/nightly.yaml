name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  areas:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      list: ${{ steps.areas.outputs.list }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          cache: false
      - id: areas
        shell: bash # This sets pipefail.
        run: |
          list=$(make --silent areas | jq --raw-input --null-input --compact-output '[inputs]')
          echo "list=$list" >> "$GITHUB_OUTPUT"

  long:
    needs: areas
    strategy:
      fail-fast: false
      matrix:
        area: ${{ fromJSON(needs.areas.outputs.list) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # The same container as in ci.yaml.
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
          cache: long-${{ matrix.area }}
      - name: Install the Debian packages
        shell: bash
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update
          make --silent debian-packages | xargs apt-get install --yes --no-install-recommends
      - run: STRICT=1 make test-long AREA="$AREA"
        env:
          AREA: ${{ matrix.area }}
