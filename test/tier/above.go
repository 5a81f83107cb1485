package tier

import (
	"os"
	"testing"
)

// AboveShort skips a test in the short tier (make test, or go test -short), and runs it in all others. It is for
// a test with a costly setup, whose subtests each choose their own tier with CI, Long or Release.
func AboveShort(t testing.TB) {
	t.Helper()
	if isShort(Name(os.Getenv(Variable)), testing.Short()) {
		t.Skipf("%s%s=%s, %s or %s", OtherTierPrefix, Variable, NameCI, NameLong, NameRelease)
	}
}

// isShort reports whether a run includes only the short tier.
// The run's name is empty for a plain go test, where -short decides.
func isShort(run Name, short bool) bool {
	if run == "" {
		return short
	}
	return run == NameShort
}
