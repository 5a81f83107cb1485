name: Prepare a Debian container
description: Lets root use the checkout, installs micromamba, and restores the caches of Go, the releases and Kubernetes.

inputs:
  cache:
    description: Names the job's cache. Jobs that build different things need different names.
    required: true

runs:
  using: composite
  steps:
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    # The Makefile and test/harness/kube take their pinned programs from conda-forge.
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - uses: actions/cache@v5
      with:
        path: |
          /go/pkg/mod
          ~/.cache/go-build
          ~/.cache/conclave
          ~/.cache/conclave-kube
        key: debian-${{ inputs.cache }}-${{ hashFiles('**/go.sum', 'test/compat/release/release.go', 'test/harness/kube/install.go') }}
        restore-keys: |
          debian-${{ inputs.cache }}-
          debian-
