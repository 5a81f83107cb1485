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

// ShortSize picks a test parameter, such as a number of seeds. It returns short in the short tier, and otherwise
// usual. The long tier runs each short test again, and so with its usual size.
func ShortSize[T any](short, usual T) T {
	if isShort(Name(os.Getenv(Variable)), testing.Short()) {
		return short
	}
	return usual
}

// isShort reports whether a run includes only the short tier.
// The run's name is empty for a plain go test, where -short decides.
func isShort(run Name, short bool) bool {
	if run == "" {
		return short
	}
	return run == NameShort
}
