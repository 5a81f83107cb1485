package harness

import (
	"bytes"
	"context"
	"os/exec"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// ExternalProgram returns the path of a third-party program, and skips the test if the program is missing (see
// [tier.Missing]). source says where to get it, such as "Debian: curl".
//
// It first runs the program with probeArgs, such as -version, and treats it as missing if that fails: Apple's
// java is only a stub, and a container may forbid strace to trace.
func ExternalProgram(t testing.TB, source, name string, probeArgs ...string) string {
	t.Helper()
	path := tier.Program(t, name, source)
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, probeArgs...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		tier.Missing(t, "needs a working %s (%s): %s: %v: %.300q", name, source, cmd, err, bytes.TrimSpace(out))
	}
	return path
}
