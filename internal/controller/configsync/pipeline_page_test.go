package configsync_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// TestHelmPipelineRollsBackOnlyItsOwnDeploy runs the manual's script with shell functions in place of both programs.
func TestHelmPipelineRollsBackOnlyItsOwnDeploy(t *testing.T) {
	const programs = `
last=4
helm() { if [ "$1" = status ]; then echo "REVISION: $last"; else echo "helm $1"; fi; }
conclave() { last=%d; return %d; }
`
	script := pageScript(t, "docs/reference/protect.md", "helm rollback")
	for name, c := range map[string]struct {
		lastRevision, status int
		wantsRollback        bool
	}{
		"delivered": {4, 0, false},
		"withdrawn": {4, 8, true},
		"replaced":  {5, 8, false},
		"timed out": {4, 1, false},
	} {
		shell := exec.CommandContext(t.Context(), "sh", "-ec", fmt.Sprintf(programs, c.lastRevision, c.status)+script)
		out, _ := shell.CombinedOutput()
		status := shell.ProcessState.ExitCode()
		if status != c.status || strings.Contains(string(out), "helm rollback") != c.wantsRollback {
			t.Errorf("%s: got status %d and %q, want %d, and a rollback %t", name, status, out, c.status, c.wantsRollback)
		}
	}
}
