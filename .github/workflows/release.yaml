name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions: {}

env:
  VERSION: ${{ github.ref_name }}

defaults:
  run:
    shell: bash

jobs:
  # The tests have their own job, so that they run without the permissions to publish and to sign.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # A release takes nothing from other runs.
      # The Makefile takes the linter from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: STRICT=1 make test lint fresh

  # A maintainer adds the changelog's text to the draft release, and publishes it.
  publish:
    needs: test
    runs-on: ubuntu-24.04 # It has Helm, gh, pip and npm.
    timeout-minutes: 90
    permissions:
      contents: write
      packages: write
      id-token: write # cosign signs with the workflow's identity.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true
          cache: false
      # The Makefile takes cosign and syft from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: make publish IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}" # An image's name must be in lower case.
        env:
          COSIGN_YES: "true"
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
