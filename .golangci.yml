# These linters find mistakes that the compiler and test/arch miss.
# Formatting is left to gofmt.
version: "2"

linters:
  default: none
  enable:
    - bodyclose # an unclosed response body leaks its connection
    - errcheck # an unchecked error
    - errorlint # == on an error that may be wrapped
    - forbidigo # banned calls, such as os.Exit outside main, see below
    - govet # copied locks, wrong formats, unreachable code
    - importas # one name for each Kubernetes package
    - ineffassign # a value that is never read
    - misspell
    - nolintlint # a nolint directive names its linter and its reason
    - revive # doc comments on exported names, see below
    - staticcheck
    - unconvert # a conversion that changes nothing
    - unused
  settings:
    errcheck:
      exclude-functions:
        # A failed Close after reading loses no data.
        - (*os.File).Close
        - (io.Closer).Close
        - (io.ReadCloser).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (net.PacketConn).Close
        # A failure to print a message can't be reported anywhere.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^(fmt\.Print.*|print|println)$
          msg: standard output belongs to main; log through the logger that was handed in
        - pattern: ^os\.Exit$
          msg: only main ends the process; return an error
        - pattern: ^log\.(Fatal|Panic).*$
          msg: only main ends the process; return an error
        - pattern: ^synctest\.Test$
          msg: call bubble.Test, which works around a crash of the race detector
        - pattern: ^rand\.Seed$
          msg: randomness is injected where it has to be repeatable
    importas:
      no-unaliased: true
      alias:
        - {pkg: k8s.io/api/core/v1, alias: corev1}
        - {pkg: k8s.io/api/apps/v1, alias: appsv1}
        - {pkg: k8s.io/api/policy/v1, alias: policyv1}
        - {pkg: k8s.io/api/networking/v1, alias: networkingv1}
        - {pkg: k8s.io/apimachinery/pkg/apis/meta/v1, alias: metav1}
        - {pkg: k8s.io/apimachinery/pkg/api/errors, alias: apierrors}
        - {pkg: sigs.k8s.io/controller-runtime, alias: ctrl}
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - {name: exported, arguments: [disableStutteringCheck]}
        - {name: package-comments}
        - {name: context-as-argument}
        - {name: error-naming}
        - {name: receiver-naming}
        - {name: unexported-return}
    staticcheck:
      # All checks, except for doc comments, which revive covers, and De Morgan's law,
      # because a negated condition can be the clearer form.
      checks: [all, -ST1000, -ST1020, -ST1021, -ST1022, -QF1001]
  exclusions:
    generated: strict
    rules:
      # Main packages may print and exit. So may tests, because some run as a child process.
      - {path: ^cmd/|^examples/|^tools/(image|vet)/main\.go$|^test/(e2e/writer|measure/(figures|gray)|harness/(solonode/serve|kube|tier/runner))/main\.go$|_test\.go$, linters: [forbidigo], text: "main|randomness"}
      - {path: ^test/harness/bubble/, linters: [forbidigo]}
      # A test may ignore irrelevant bodies and errors, and may compare errors exactly.
      - {path: _test\.go$, linters: [bodyclose, errcheck, errorlint]}
      # Package io requires readers to return io.EOF unwrapped.
      - {linters: [errorlint], source: io\.EOF}
      # In a test, 404 is clearer than http.StatusNotFound.
      - {path: _test\.go$, linters: [staticcheck], text: ST1013}
      # Package age deprecates X25519 keys, but users' backups and RaftClusters have them.
      - {linters: [staticcheck], text: 'SA1019: (filippo\.io/)?age\.(GenerateX25519Identity|ParseRecipients) '}
      # exploreVolumes calls these models' methods through a type parameter, which the linter doesn't follow.
      - {path: ^internal/controller/raftcluster/plan/volumes_.*model_test\.go$, linters: [unused]}
      # With a partly filled cache, staticcheck can miss a deprecation, and its directive then looks unused.
      - {linters: [nolintlint], text: is unused for linter "staticcheck"}
      # A constant or sentinel may be explained as "StateRunning: the node takes part".
      - {linters: [revive], text: comment on exported (const|var) .* should be of the form}
    # Use no preset, so that exported names still need doc comments.
    presets: []

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
