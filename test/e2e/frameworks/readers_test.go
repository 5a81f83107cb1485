package frameworks

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// These flags apply to TestRealReaders.
var (
	record  = flag.Bool("record", false, "rewrite testdata/answers")
	ownSets = flag.String("own", "", "read the sets from `DIR`/READER.json instead of generating them")
	keep    = flag.String("keep", "", "leave the sets and renders in this `directory`")
)

// realSets is the number of valid sets that each real reader checks.
const realSets = 2000

// recordedSets is the number of each reader's sets in testdata/answers.
const recordedSets = 300

type file struct{ Name, Text string }

// A set is the sources of one render.
type set struct {
	Sources []file
	// Beside are files that the program has in both cases, such as imports.
	Beside             []file
	Format             document.Format
	Profile, Separator string
	// Mode selects how the reader loads the files.
	Mode string
}

func (s set) render() (document.Result, error) {
	var parts []document.Part
	for _, source := range s.Sources {
		parts = append(parts, document.Part{Key: source.Name, MediaType: "text/plain", Value: []byte(source.Text)})
	}
	return new(document.Workspace).RenderFile(parts, document.FileOptions{
		Format: s.Format, Profile: s.Profile, Separator: s.Separator, KeepCase: s.Separator != "",
	})
}

// A mergeCase is a set with its render, and a reader's verdict.
type mergeCase struct {
	set
	result  document.Result
	refusal error
	// verdict is equal, differs, or invalid if the reader refuses the sources.
	verdict, detail string
}

func (tc mergeCase) digest() string {
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendf(nil, "%q%q", tc.set, tc.result.Bytes)))
}

func (tc mergeCase) String() string {
	text := fmt.Sprintf("format %q, profile %q: %s %s\n", tc.Format, tc.Profile, tc.verdict, tc.detail)
	for _, source := range tc.Sources {
		text += "== " + source.Name + "\n" + source.Text
	}
	return fmt.Sprintf("%s== render: %v %q\n%s", text, tc.refusal, tc.result.Warnings, tc.result.Bytes)
}

// A reader is a program that loads configuration files, such as Spring or Helm.
type reader struct {
	name     string
	generate func(generator) set
	// run returns a line for each case that writeCases has put into dir: its verdict, a tab and details.
	run func(t *testing.T, dir string, cases []mergeCase) string
}

var readers = []reader{
	{"spring-3.5", springSet, runJava("spring", spring3)},
	{"spring-4", springSet, runJava("spring", spring4)},
	{"smallrye", quarkusSet, runJava("smallrye", smallRye)},
	{"dotnet", dotnetSet, runDotnet},
	{"bash", dotenvSet("bash"), runBash},
	{"python-dotenv", dotenvSet("python"), runPython},
	{"node", dotenvSet("node"), runNode},
	{"helm", helmSet, runHelm},
}

// generated returns the reader's first sets.
func (r reader) generated(count int) (sets []set) {
	for seed := range count {
		sets = append(sets, r.generate(generator{rand.New(rand.NewPCG(uint64(seed), 1))}))
	}
	return sets
}

// setsToRun returns the sets for the real reader. With -own, it returns nil if the reader has no file of sets.
func (r reader) setsToRun(t *testing.T) (sets []set) {
	if *ownSets == "" {
		return r.generated(realSets * 11 / 10) // The reader refuses some.
	}
	text, err := os.ReadFile(filepath.Join(*ownSets, r.name+".json"))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	check(t, err)
	check(t, json.Unmarshal(text, &sets))
	return sets
}

func casesOf(sets []set) (cases []mergeCase) {
	for _, s := range sets {
		result, err := s.render()
		cases = append(cases, mergeCase{set: s, result: result, refusal: err})
	}
	return cases
}

func TestRendersMatchTheRecordedAnswers(t *testing.T) {
	for _, r := range readers {
		t.Run(r.name, func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join("testdata", "answers", r.name))
			check(t, err)
			cases, answers := casesOf(r.generated(recordedSets)), strings.Split(string(text), "\n")
			for i := range cases {
				digest, verdict, _ := strings.Cut(answers[i], " ")
				if cases[i].verdict = verdict; digest != cases[i].digest() {
					t.Fatalf("set %d or its render has changed; if that is intended, see doc.go\n%s", i, cases[i])
				}
			}
			checkVerdicts(t, cases, len(cases))
		})
	}
}

func TestRealReaders(t *testing.T) {
	tier.Release(t)
	started := 0
	for _, r := range readers {
		sets := r.setsToRun(t)
		if len(sets) == 0 {
			continue
		}
		started++
		t.Run(r.name, func(t *testing.T) {
			cases, dir := casesOf(sets), t.TempDir()
			if *keep != "" {
				dir = filepath.Join(*keep, r.name)
			}
			writeCases(t, dir, cases)
			lines := strings.Split(strings.TrimSuffix(r.run(t, dir, cases), "\n"), "\n")
			if len(lines) != len(cases) {
				t.Fatalf("got %d answers for %d sets: %.2000q", len(lines), len(cases), lines)
			}
			answers := ""
			for i := range cases {
				if cases[i].verdict, cases[i].detail, _ = strings.Cut(lines[i], "\t"); i < recordedSets {
					answers += cases[i].digest() + " " + cases[i].verdict + "\n"
				}
			}
			if *record {
				writeFiles(t, filepath.Join("testdata", "answers"), file{r.name, answers})
			}
			valid, needless := checkVerdicts(t, cases, realSets)
			if valid < realSets && *ownSets == "" {
				t.Errorf("the reader accepts only %d sets, want %d", valid, realSets)
			}
			if needless*20 > valid {
				t.Errorf("%d of %d sets have a needless warning, want at most 5 %%", needless, valid)
			}
		})
	}
	if started == 0 {
		t.Errorf("-own: %s has no sets; name each file after its reader, such as bash.json", *ownSets)
	}
}

// actionableMessage matches a message with a key, a line and a remedy.
var actionableMessage = regexp.MustCompile(`"[^"]+".* line \d+: .*; `)

// checkVerdicts checks up to limit valid cases. Each must be equal, or have a warning or error with a key, a
// line and a remedy. It returns the number of checked cases, and how many had a needless warning.
func checkVerdicts(t *testing.T, cases []mergeCase, limit int) (valid, needless int) {
	var equal, warned, refused, silent int
	causes := map[string]int{}
	for i, tc := range cases {
		if tc.verdict == "invalid" || valid == limit {
			if tc.verdict == "invalid" && *ownSets != "" {
				t.Errorf("set %d is invalid: %s", i, tc.detail)
			}
			continue
		}
		switch valid++; {
		case tc.refusal != nil:
			refused++
			if !errors.Is(tc.refusal, document.ErrRender) || !actionableMessage.MatchString(tc.refusal.Error()) {
				t.Errorf("set %d: the refusal lacks key, line or remedy\n%s", i, tc)
			}
		case tc.verdict == "equal" && tc.result.Warnings == nil:
			equal++
		case tc.verdict == "equal":
			needless++
			causes[regexp.MustCompile(`^key "[^"]*"|line \d+|\(and \d+ more\)|;.*`).
				ReplaceAllString(tc.result.Warnings[0], "")]++
		case slices.ContainsFunc(tc.result.Warnings, actionableMessage.MatchString):
			warned++
		default:
			if silent++; silent <= 5 {
				t.Errorf("set %d differs without a warning that has key, line and remedy\n%s", i, tc)
			}
		}
	}
	t.Logf("EVIDENCE %s: %d sets: %d equal, %d warned, %d refused, %d needless warnings, %d silent differences",
		t.Name(), valid, equal, warned, refused, needless, silent)
	t.Logf("needless warnings: %v", causes)
	return valid, needless
}

// writeCases writes N/sources/ and N/merged/ for each case, and a line of index: N, profile,
// mode, the render's name, and the sources' names, separated by |.
func writeCases(t *testing.T, dir string, cases []mergeCase) {
	var index strings.Builder
	var sets []set
	for i, tc := range cases {
		name := tc.Sources[0].Name
		if tc.Format.HasVariables() && tc.Format != document.Dotenv {
			name = "variables"
		} else if tc.Format == document.YAML || tc.Format == document.Properties {
			name = "application." + string(tc.Format)
		}
		writeFiles(t, filepath.Join(dir, fmt.Sprint(i), "sources"), slices.Concat(tc.Sources, tc.Beside)...)
		writeFiles(t, filepath.Join(dir, fmt.Sprint(i), "merged"),
			append([]file{{name, string(tc.result.Bytes)}}, tc.Beside...)...)
		fmt.Fprintf(&index, "%d|%s|%s|%s", i, tc.Profile, tc.Mode, name)
		for _, source := range tc.Sources {
			index.WriteString("|" + source.Name)
		}
		index.WriteString("\n")
		sets = append(sets, tc.set)
	}
	text, err := json.Marshal(sets)
	check(t, err)
	writeFiles(t, dir, file{"index", index.String()}, file{"sets.json", string(text)})
}

func writeFiles(t *testing.T, dir string, files ...file) {
	check(t, os.MkdirAll(dir, 0o755))
	for _, f := range files {
		check(t, os.WriteFile(filepath.Join(dir, f.Name), []byte(f.Text), 0o644))
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
