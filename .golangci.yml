# What the compiler, go vet and test/arch don't see. Each linter is here for a kind
# of mistake that this project has to fear; style is gofmt's affair and the reader's.
version: "2"

linters:
  default: none
  enable:
    - bodyclose # a reply left open keeps its connection
    - errcheck # an error that nobody looked at
    - errorlint # == on an error that may be wrapped
    - forbidigo # what belongs in main alone, see below
    - govet # copied locks, wrong formats, unreachable code
    - importas # one name for each Kubernetes package
    - ineffassign # a value that is never read
    - misspell
    - nolintlint # an exception names its linter and its reason
    - revive # doc comments on what is exported, see below
    - staticcheck
    - unconvert # a conversion that changes nothing
    - unused
  settings:
    errcheck:
      exclude-functions:
        # Closing what was only read loses nothing.
        - (*os.File).Close
        - (io.Closer).Close
        - (io.ReadCloser).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (net.PacketConn).Close
        # A message to a person: there is nobody else to tell.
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
      # All, less what contradicts other rules here: doc comments are revive's
      # affair, and a negated condition may say more than its De Morgan form.
      checks: [all, -ST1000, -ST1020, -ST1021, -ST1022, -QF1001]
  exclusions:
    generated: strict
    rules:
      # main prints and exits; that is what it is for. A test may run as a process of its own.
      - {path: ^cmd/|^examples/|^test/(e2e/writer|gray|tier/runner)/main\.go$|_test\.go$, linters: [forbidigo], text: "main|randomness"}
      - {path: ^test/harness/bubble/, linters: [forbidigo]}
      # A test may drop the body and the error of what it isn't about, and wants exactly this error.
      - {path: _test\.go$, linters: [bodyclose, errcheck, errorlint]}
      # Readers return io.EOF itself, never wrapped; so says package io.
      - {linters: [errorlint], source: io\.EOF}
      # In a test, 404 says more than its name.
      - {path: _test\.go$, linters: [staticcheck], text: ST1013}
      # A constant or sentinel may be explained as "StateRunning: the node takes part".
      - {linters: [revive], text: comment on exported (const|var) .* should be of the form}
    # A doc comment on exported things is wanted: no preset takes it away.
    presets: []

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
