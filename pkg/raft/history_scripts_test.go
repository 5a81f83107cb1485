package raft_test

import (
	"path/filepath"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

// TestScriptsHoldWithHistoryChecks replays every script with Config.Chain, which real nodes set. The assertions and
// the safety rules must hold. The transcripts show the paper's messages without the check, and are not compared.
func TestScriptsHoldWithHistoryChecks(t *testing.T) {
	files, err := filepath.Glob("testdata/*/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d scripts, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			runner := raftscript.Runner{CheckHistory: true}
			var transcript string
			datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
				step := raftscript.Step{Cmd: d.Cmd, Input: d.Input}
				for _, a := range d.CmdArgs {
					step.CmdArgs = append(step.CmdArgs, raftscript.Arg(a))
				}
				out, err := runner.Run(&step)
				transcript += out
				if err != nil {
					t.Fatalf("%s: %s: %v\n%s", d.Pos, d.Cmd, err, transcript)
				}
				return d.Expected
			})
		})
	}
}
