# A test in test/e2e/dist checks that every Go module and npm folder is listed.
version: 2
updates:
  - package-ecosystem: gomod
    directories:
      - /
    schedule: {interval: weekly}
    groups:
      kubernetes: {patterns: ["k8s.io/*", "sigs.k8s.io/*"]}
      # A new Badger needs a review: see TestBadgerVersionIsReviewed.
      badger: {patterns: ["github.com/dgraph-io/badger/*"]}
      others: {patterns: ["*"], exclude-patterns: ["k8s.io/*", "sigs.k8s.io/*", "github.com/dgraph-io/badger/*"]}

  # Only tests and tools use these modules. Most pin a program, which go.mod marks as indirect.
  - package-ecosystem: gomod
    directories:
      - /test/measure/bench
      - /test/e2e/console
      - /test/e2e/consul/flagd
      - /test/e2e/consul/template
      - /test/harness/kube
      - /test/harness/kube/newest
      - /test/harness/s3/server
      - /tools
    schedule: {interval: monthly}
    allow:
      - dependency-type: all
    groups:
      test-modules: {patterns: ["*"]}

  - package-ecosystem: npm
    directories:
      - /examples
      - /internal/node/console
      - /test/e2e/console
      - /test/e2e/consul/flagd-node
      - /test/e2e/consul/nodejs
      - /tools/site
    schedule: {interval: monthly}
    groups:
      npm: {patterns: ["*"]}

  - package-ecosystem: docker
    directories:
      - /
      - /config/argocd
    schedule: {interval: weekly}

  - package-ecosystem: github-actions
    directories:
      - /
      - /.github/actions/debian
    schedule: {interval: monthly}
    groups:
      actions: {patterns: ["*"]}
