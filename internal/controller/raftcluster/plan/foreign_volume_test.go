package plan

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The operator learns of a foreign volume only from the node's output, so this test runs real nodes.
func TestReplacementSparesVolumeThatRealNodeCallsForeign(t *testing.T) {
	tier.CI(t)
	own, other := strings.Repeat("ab", 16), strings.Repeat("cd", 16)
	programs := map[string]string{
		"current":  harness.Program(t, "node"),
		"released": release.UpgradeBase().Program(t, "node"),
	}
	for name, test := range map[string]struct {
		volume   badgerlog.Identity
		flags    []string
		replaced bool
	}{
		"another member's":  {volume: badgerlog.Identity{Name: "cfg-2", ClusterID: own}},
		"another cluster's": {volume: badgerlog.Identity{Name: "cfg-1", ClusterID: other}},
		"a recovered cluster's": {
			volume: badgerlog.Identity{Name: "cfg-1", ClusterID: other},
			flags:  []string{"--recover-from", other, "--recover-member", "cfg-0"},
		},
		"its own, with another error": {
			volume:   badgerlog.Identity{Name: "cfg-1", ClusterID: own},
			flags:    []string{"--encryption-key-file", "/no/such/file"},
			replaced: true,
		},
	} {
		for version, program := range programs {
			t.Run(name+"/"+version, func(t *testing.T) {
				dir := t.TempDir()
				test.volume.Member = badgerlog.NewMemberID()
				if err := badgerlog.Format(dir, test.volume); err != nil {
					t.Fatal(err)
				}
				args := append([]string{
					"--name", "cfg-1", "--data-dir", dir, "--cluster-id", own, "--initial-state", "existing",
					"--initial-peers", "cfg-0=127.0.0.1:1,cfg-1=127.0.0.1:2",
					"--http", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--ops", "127.0.0.1:0",
				}, test.flags...)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				output, err := exec.CommandContext(ctx, program, args...).CombinedOutput()
				t.Logf("the node ended with %v: %s", err, output)

				w := settledAt(t, 3)
				w.crashWithMessage("cfg-1", "Error", string(output))
				w.expectLaterReplacement(test.replaced)
			})
		}
	}
}
