package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// enterProject writes the files into a new working directory, and clears the variables of the enclosing tier and
// phase.
func enterProject(t *testing.T, files map[string]string) {
	dir := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
	for _, variable := range []string{tier.Variable, tier.StrictVariable, eventsVariable, "MAKEFLAGS"} {
		t.Setenv(variable, "")
	}
}

func wantOutput(t *testing.T, got string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("the output lacks %q:\n%s", pattern, got)
		}
	}
}

var phaseFiles = map[string]string{
	"Makefile": `
good:
	@echo ran good
bad:
	@false
script:
	@echo 'SKIPPED: the console: needs Chromium'
events lacking elsewhere failure:
	@cat $@.json >> $$TEST_EVENTS
`,
	"events.json": `{"Action":"pass","Package":"p","Test":"TestQuick","Elapsed":0.1}
{"Action":"pass","Package":"p","Test":"TestSlow/row","Elapsed":3}
{"Action":"pass","Package":"p","Test":"TestSlow","Elapsed":3}
{"Action":"pass","Package":"p","Elapsed":3.1}
{"Action":"skip","Package":"without-tests"}`,
	"lacking.json": `{"Action":"output","Package":"p","Test":"TestDisk","Output":"    disk_test.go:7: needs root\n"}
{"Action":"output","Package":"p","Test":"TestDisk","Output":"--- SKIP: TestDisk (0.00s)\n"}
{"Action":"skip","Package":"p","Test":"TestDisk"}`,
	"elsewhere.json": `{"Action":"output","Package":"p","Test":"TestLong","Output":"    long_test.go:7: ` + tier.OtherTierPrefix + `long\n"}
{"Action":"skip","Package":"p","Test":"TestLong"}`,
	"failure.json": `{"Action":"fail","Package":"p","Test":"TestWrong"}`,
}

func TestAPhaseThatSkipsNeverPasses(t *testing.T) {
	for _, row := range []struct {
		targets string
		strict  string
		fails   bool
		want    []string
	}{
		{"good events", "1", false, []string{
			`good .* passed\n`, `3.0 s  p TestSlow\n +0.1 s  p TestQuick\n`, `\n3 passed, 0 failed, 0 skipped\n$`,
		}},
		{"elsewhere", "1", false, []string{`elsewhere .* passed\n`, `\n0 passed, 0 failed, 0 skipped\n$`}},
		{"script good", "", false, []string{
			`script .* skipped\n`, `\nSKIPPED: the console: needs Chromium\n0 passed, 0 failed, 1 skipped\n$`,
		}},
		{"lacking", "", false, []string{`lacking .* skipped\n`, `\nSKIPPED: p TestDisk: needs root\n.*\n$`}},
		{"script", "1", true, []string{`script .* FAILED\n`}},
		{"lacking", "1", true, []string{`lacking .* FAILED\n`}},
		{"bad good", "", true, []string{`bad .* FAILED\n +good .* passed\n`}},
		{"failure", "", true, []string{`failure .* FAILED\n`, `\nFAILED: p TestWrong\n`}},
		{"misspelled", "", true, []string{`misspelled .* FAILED\n`}},
	} {
		t.Run(row.targets+" STRICT="+row.strict, func(t *testing.T) {
			enterProject(t, phaseFiles)
			t.Setenv(tier.StrictVariable, row.strict)
			var out strings.Builder
			err := runPhases(t.Context(), strings.Fields(row.targets), &out)
			if (err != nil) != row.fails {
				t.Errorf("the run ended with %v", err)
			}
			wantOutput(t, out.String(), row.want...)
		})
	}
}

func TestASecondRunRepeatsWhatWasSkippedOrFailed(t *testing.T) {
	enterProject(t, phaseFiles)
	var out strings.Builder
	for range 2 {
		out.Reset()
		if err := runPhases(t.Context(), []string{"-done", "notes", "good", "script", "bad"}, &out); err == nil {
			t.Error("the run passed")
		}
	}
	wantOutput(t, out.String(), `good .* passed before\n +script .* skipped\n +bad .* FAILED\n`)
	if strings.Contains(out.String(), "ran good") {
		t.Error("the passed phase ran again")
	}
}

var moduleFiles = map[string]string{
	"go.mod": "module sample\n\ngo 1.26\n",
	"sample_test.go": `package sample

import "testing"

var tier = struct{ CI func(*testing.T) }{func(*testing.T) {}}

func TestShort(t *testing.T)   {}
func TestOfCI(t *testing.T)    { tier.CI(t) }
func TestLacking(t *testing.T) { t.Skip("needs root") }
func TestWrong(t *testing.T)   { t.Error("the cause") }
func TestHangs(t *testing.T)   { select {} }
`,
}

func TestGoTestsPassOnlyIfSomeRanAndNoneFailed(t *testing.T) {
	tier.Long(t)
	enterProject(t, moduleFiles)
	for _, row := range []struct {
		tier, strict, flags string
		fails               bool
		want                string
	}{
		{"ci", "1", "", false, `^ok +sample `},
		{"short", "1", "-run Nothing", true, ``},
		{"short", "", "-run Short|Lacking", false, `SKIPPED: sample TestLacking: needs root\n$`},
		{"short", "1", "-run Short|Lacking", true, `SKIPPED: sample TestLacking: needs root\n$`},
		{"short", "", "-run Short|Wrong", true, `the cause`},
		{"short", "", "-run Hangs -timeout 100ms", true, `test timed out`},
	} {
		t.Setenv(tier.Variable, row.tier)
		t.Setenv(tier.StrictVariable, row.strict)
		var out strings.Builder
		err := runTests(t.Context(), append(strings.Fields(row.flags), "-vet=off", "--", "."), &out)
		if (err != nil) != row.fails {
			t.Errorf("%+v: the run ended with %v:\n%s", row, err, &out)
		}
		wantOutput(t, out.String(), row.want)
	}
}

func TestFuzzFailsWithoutAFuzzTest(t *testing.T) {
	enterProject(t, moduleFiles)
	err := runFuzz(t.Context(), "1s", []string{"."}, new(strings.Builder))
	if err == nil || !strings.Contains(err.Error(), "no fuzz test") {
		t.Errorf("the run ended with %v", err)
	}
}

func TestFuzzerDeadlineMatchesNoFailingInput(t *testing.T) {
	const header = "--- FAIL: FuzzParse (60.11s)\n"
	for report, want := range map[string]bool{
		"    context deadline exceeded\n": true,
		"    --- FAIL: FuzzParse (0.00s)\n        parse_test.go:9: context deadline exceeded\n":   false,
		"    context deadline exceeded\n    Failing input written to testdata/fuzz/FuzzParse/1\n": false,
	} {
		if got := fuzzerDeadline.MatchString(header + report + "FAIL\nexit status 1\n"); got != want {
			t.Errorf("%q: matches is %v, want %v", report, got, want)
		}
	}
}

func TestTriedInputsUsesLastCount(t *testing.T) {
	for printed, want := range map[string]int{
		"fuzz: elapsed: 0s, gathering baseline coverage: 0/3 completed\nPASS\n":                            0,
		"fuzz: elapsed: 3s, execs: 12 (4/sec)\nfuzz: elapsed: 1m0s, execs: 345 (0/sec), new interesting\n": 345,
	} {
		if got := triedInputs(printed); got != want {
			t.Errorf("%q: %d inputs, want %d", printed, got, want)
		}
	}
}
