package compat

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// recordExports lets the controller of the source under test write the status of exports.
// It adds a test to the controller's package, whose model of Kubernetes runs the rollouts.
func recordExports(t *testing.T, dir string) {
	root, err := filepath.Abs(sourceRoot(t))
	check(t, err)
	root, err = filepath.EvalSymlinks(root)
	check(t, err)
	recorder, err := filepath.Abs(filepath.Join("testdata", "exports", "recorder.go.txt"))
	check(t, err)
	pkg := filepath.Join(root, "internal", "controller", "configexport")
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	writeFile(t, overlay, compact(document{"Replace": document{filepath.Join(pkg, "recorder_test.go"): recorder}}))
	cmd := exec.CommandContext(t.Context(), "go", "test", "-overlay", overlay,
		"-vet=off", "-count=1", "-run", "^TestRecordStatuses$")
	cmd.Dir = pkg
	cmd.Env = append(cmd.Environ(), "RECORD_INTO="+dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// The status is all that an upgraded operator knows of a running rollout.
func TestReleasedRolloutStatusLosesNoField(t *testing.T) {
	eachFixture(t, "exports", tier.CI, recordExports, func(t *testing.T, dir string) {
		var statuses []json.RawMessage
		check(t, json.Unmarshal([]byte(readFile(t, dir, "statuses.json")), &statuses))
		phases := map[v1.ExportPhase]bool{}
		for _, text := range statuses {
			var status v1.ConfigExportStatus
			check(t, json.Unmarshal(text, &status))
			expectFieldsKept(t, compact(status.DeepCopy()), string(text))
			if status.Rollout != nil {
				phases[status.Rollout.Phase] = true
			}
		}
		for _, phase := range []v1.ExportPhase{v1.ExportTrial, v1.ExportUpdating, v1.ExportUpdated, v1.ExportRejected} {
			if !phases[phase] {
				t.Errorf("no recorded status has the phase %s", phase)
			}
		}
	})
}
