package tier

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// Only package tier skips. A skip for a missing program must fail a strict run, and a test of another tier must not
// count as skipped. t.Skip can't distinguish the two.

// StrictVariable is the environment variable that turns every skip into a failure, if it is 1.
const StrictVariable = "STRICT"

// Strict reports whether a skip fails the run.
func Strict() bool {
	return os.Getenv(StrictVariable) == "1"
}

// Missing ends a test that this machine can't run. The message says what the test needs,
// such as "needs root". The test is skipped, or fails in a strict run.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	reason := fmt.Sprintf(format, args...)
	if Strict() {
		t.Fatalf("%s, and %s=1 allows no skip", reason, StrictVariable)
		return
	}
	t.Skip(reason)
}

// Program returns the path of a program in the PATH. Without the program, it ends the test as
// Missing does. The source says where to get it, such as "Debian: curl".
func Program(t testing.TB, name, source string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, "needs %s in the PATH (%s)", name, source)
	}
	return path
}
