package fleet_test

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
	"github.com/conclave-dev/conclave/test/sim/cluster/mutants"
	"github.com/conclave-dev/conclave/test/sim/fleet"
)

func TestEachPlantedBugFitsTheSource(t *testing.T) {
	for _, folder := range []string{"mutants", "mutants/deploys"} {
		bugs, _ := plantedBugs(t, folder)
		plant(t, bugs)
	}
}

// TestPlantedBugs switches each bug on, and expects the simulator or a table test to catch it.
func TestPlantedBugs(t *testing.T) {
	tier.Release(t)
	bugs, budget := plantedBugs(t, "mutants")
	overlay := plant(t, bugs)
	binaries := map[string]string{}
	for _, bug := range bugs {
		dir := catchingPackage(bug)
		if binaries[dir] == "" {
			binaries[dir] = buildTests(t, dir, overlay)
		}
		run := exec.CommandContext(t.Context(), binaries[dir])
		run.Dir = dir
		run.Env = append(os.Environ(), "PLANTED_BUG="+bug.Name, "CONCLAVE_TIER=short")
		t.Run(bug.Name, func(t *testing.T) {
			t.Parallel()
			if bug.Source == "seeds" {
				catchBySeeds(t, run, budget)
			} else {
				catchByTables(t, run)
			}
		})
	}
}

// TestPlantedBugsOfDeploys switches each bug on, and expects TestRandomDeploys to catch it.
func TestPlantedBugsOfDeploys(t *testing.T) {
	tier.Release(t)
	bugs, budget := plantedBugs(t, "mutants/deploys")
	const dir = "../../../internal/controller/configexport"
	binary := buildTests(t, dir, plant(t, bugs))
	runSeeds := func(bug string, args ...string) ([]byte, error) {
		run := exec.CommandContext(t.Context(), binary, append([]string{"-test.run", "^TestRandomDeploys$"}, args...)...)
		run.Dir = dir
		run.Env = append(os.Environ(), "PLANTED_BUG="+bug)
		return run.CombinedOutput()
	}
	for _, bug := range bugs {
		t.Run(bug.Name, func(t *testing.T) {
			t.Parallel()
			if bug.Source != "deploys" {
				out, _ := runSeeds(bug.Name, "-test.run", "^"+bug.Source+"$")
				if !strings.Contains(string(out), "--- FAIL: "+bug.Source) {
					t.Errorf("not caught by %s:\n%s", bug.Source, out)
				}
				return
			}
			out, err := runSeeds(bug.Name, "-test.failfast", "-seeds", strconv.Itoa(budget))
			catch := regexp.MustCompile(`FAILED seed=(\d+): promise .*`).FindSubmatch(out)
			if catch == nil {
				t.Fatalf("not caught within %d seeds: %v\n%s", budget, err, out)
			}
			t.Logf("%s", catch[0])
			if _, err := runSeeds("", "-seed", string(catch[1])); err != nil {
				t.Errorf("seed %s fails without the bug too: %v", catch[1], err)
			}
		})
	}
}

// catchingPackage returns the folder whose tests must catch a bug.
func catchingPackage(bug mutants.Bug) string {
	switch bug.Source {
	case "seeds":
		return "."
	case "tables":
		return filepath.Join("../../..", filepath.Dir(bug.Files[0]))
	}
	return filepath.Join("../../..", bug.Source)
}

// buildTests compiles a package's tests with all bugs, and checks that they pass while none is switched on.
func buildTests(t *testing.T, dir, overlay string) (binary string) {
	binary = filepath.Join(t.TempDir(), "planted.test")
	for _, args := range [][]string{
		{"go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", binary},
		{binary, "-test.short"},
	} {
		run := exec.CommandContext(t.Context(), args[0], args[1:]...)
		run.Dir = dir
		run.Env = append(os.Environ(), "CONCLAVE_TIER=short")
		if out, err := run.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	return binary
}

func catchByTables(t *testing.T, run *exec.Cmd) {
	run.Args = append(run.Args, "-test.short", "-test.failfast")
	out, err := run.CombinedOutput()
	catches := regexp.MustCompile(`--- FAIL: (\S+)`).FindAllSubmatch(out, -1)
	if len(catches) == 0 {
		t.Fatalf("not caught: %v\n%s", err, out)
	}
	t.Logf("caught by %s", catches[len(catches)-1][1])
}

func catchBySeeds(t *testing.T, run *exec.Cmd, budget int) {
	run.Args = append(run.Args, "-test.run", "^TestSeeds$", "-seeds", strconv.Itoa(budget), "-stop-at-first-failure")
	out, err := run.CombinedOutput()
	catch := regexp.MustCompile(`FAILED seed=(\d+): .*`).FindSubmatch(out)
	if catch == nil {
		t.Fatalf("not caught within %d seeds: %v\n%s", budget, err, out)
	}
	t.Logf("%s", catch[0])
	seed, err := strconv.ParseUint(string(catch[1]), 10, 64)
	must(t, err)
	if fleet.Run(seed, fleet.QuickPods, nil).Failure != "" {
		t.Errorf("seed %d fails without the bug too", seed)
	}
}

// plantedBugs returns a folder's bugs, and the number of seeds within which each must be caught.
func plantedBugs(t *testing.T, folder string) (bugs []mutants.Bug, budget int) {
	bugs, budget, err := mutants.List(folder)
	if err != nil || len(bugs) == 0 {
		t.Fatalf("%d bugs, %v", len(bugs), err)
	}
	return bugs, budget
}

// plant writes an overlay with all bugs, so that one build serves them all. Each patched function
// starts with its patched body, which runs if PLANTED_BUG names the bug.
func plant(t *testing.T, bugs []mutants.Bug) (overlay string) {
	root, err := filepath.Abs("../../..")
	must(t, err)
	sources, guards := map[string]string{}, map[string]map[int]string{}
	for _, bug := range bugs {
		changed, err := bug.Apply(root)
		must(t, err)
		planted := false
		for name, text := range changed {
			path := filepath.Join(root, name)
			source, err := os.ReadFile(path)
			must(t, err)
			if guards[path] == nil {
				sources[path], guards[path] = string(source), map[int]string{}
			}
			pkg, before := bodies(t, string(source))
			_, after := bodies(t, text)
			sources[filepath.Join(filepath.Dir(path), "planted.go")] = "package " + pkg +
				"\nimport \"os\"\nvar plantedBug = os.Getenv(\"PLANTED_BUG\")\n"
			for i, old := range before {
				if after[i].text != old.text {
					guards[path][old.at] += fmt.Sprintf("\nif plantedBug == %q {%s}\n", bug.Name, after[i].text)
					planted = true
				}
			}
		}
		if !planted {
			t.Fatalf("%s changes no function's body", bug.Name)
		}
	}
	dir, replace := t.TempDir(), map[string]string{}
	for path, text := range sources {
		for at := len(text); at > 0; at-- {
			if guard := guards[path][at]; guard != "" {
				text = text[:at] + guard + text[at:]
			}
		}
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		must(t, os.WriteFile(replace[path], []byte(text), 0o600))
	}
	encoded, err := json.Marshal(map[string]any{"Replace": replace})
	must(t, err)
	overlay = filepath.Join(dir, "overlay.json")
	must(t, os.WriteFile(overlay, encoded, 0o600))
	return overlay
}

// body is a function's statements, which end with a return, and their offset in the file.
type body struct {
	text string
	at   int
}

func bodies(t *testing.T, source string) (pkg string, list []body) {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	must(t, err)
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok {
			b := body{at: int(f.Body.Lbrace-file.FileStart) + 1}
			b.text = source[b.at : f.Body.Rbrace-file.FileStart]
			if f.Type.Results == nil {
				b.text += "\nreturn\n"
			}
			list = append(list, b)
		}
	}
	return file.Name.Name, list
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
