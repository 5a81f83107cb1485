name: Prepare a Debian container
description: Lets root use the checkout, and restores the caches of Go, the releases and Kubernetes.

runs:
  using: composite
  steps:
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - uses: actions/cache@v4
      with:
        path: |
          /go/pkg/mod
          ~/.cache/go-build
          ~/.cache/conclave
          ~/.cache/conclave-kube
        key: debian-${{ github.job }}-${{ hashFiles('**/go.sum', 'test/compat/release/release.go') }}
        restore-keys: debian-
