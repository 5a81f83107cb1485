package fleet_test

import (
	"flag"
	"path/filepath"
	"testing"

	"github.com/conclave-dev/conclave/test/sim/mutants"
)

var hunt = flag.Bool("hunt", false, "play seeds until each planted bug is caught")

// TestPlantedBugs checks that each patch fits. With -hunt, the simulator must catch its bug.
func TestPlantedBugs(t *testing.T) {
	bugs, budget, err := mutants.List("mutants")
	if err != nil || len(bugs) == 0 {
		t.Fatalf("%d bugs, %v", len(bugs), err)
	}
	for _, bug := range bugs {
		t.Run(bug.Name, func(t *testing.T) {
			if err := bug.Fits("../.."); err != nil {
				t.Fatal(err)
			} else if !*hunt {
				return
			}
			t.Parallel()
			catch, err := mutants.HuntIn(t.Context(), module(t), t.TempDir(), "./test/fleet", bug, budget)
			if t.Logf("seed %d: %s", catch.Seed, catch.Oracle); err != nil || catch.Seed == 0 {
				t.Errorf("not caught within %d seeds: %v", budget, err)
			}
		})
	}
}

func module(t *testing.T) string {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	return root
}
