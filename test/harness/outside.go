package harness

import (
	"bytes"
	"context"
	"os/exec"
	"testing"

	"github.com/conclave-dev/conclave/test/tier"
)

// Outside returns the path of another project's program, after a trial run with the given
// arguments, such as -version. A program that fails the trial counts as missing: Apple's java
// is only a stub, and a container may forbid strace to trace. For source, see [tier.Program].
func Outside(t testing.TB, source, name string, trial ...string) string {
	t.Helper()
	path := tier.Program(t, name, source)
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, trial...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		tier.Missing(t, "needs a working %s (%s): %s: %v: %.300q", name, source, cmd, err, bytes.TrimSpace(out))
	}
	return path
}
