package tour

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the files in testdata")

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// transcripts reads the files that TestScenes of pkg/raft checks.
func transcripts(t *testing.T) (all []string) {
	t.Helper()
	files, err := filepath.Glob("../../../../pkg/raft/testdata/scenes/*.txt")
	check(t, err)
	if len(files) != len(allScenes) {
		t.Fatalf("%d transcripts, but %d scenes", len(files), len(allScenes))
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		check(t, err)
		all = append(all, string(text))
	}
	return all
}

// stateLines writes a moment as the command state does, without the leader column.
func stateLines(m moment) (text string) {
	for _, member := range m.Members {
		if member.Role == raftscript.Down {
			text += member.Name + "  down\n"
			continue
		}
		committed, log := 1, []string{}
		for _, e := range member.Log {
			log = append(log, fmt.Sprintf("%d/t%d %s", e.Index, e.Term, cmp.Or(e.Command, "no-op")))
			if e.Committed {
				committed++
			}
		}
		text += fmt.Sprintf("%s  %-12s term %d  vote %-6s  committed %d  value %s  log [%s]\n", member.Name, member.Role,
			member.Term, cmp.Or(member.Vote, "nobody"), committed, cmp.Or(member.Value, "none"), strings.Join(log, ", "))
	}
	return text
}

func TestTheTourShowsEveryTestedState(t *testing.T) {
	leaderColumn, states := regexp.MustCompile(`leader \w+ +`), 0
	for i, text := range transcripts(t) {
		served, blocks := fetchScene(t, fmt.Sprint("scenes/", i+1)), parseTranscript(text)
		for j, b := range blocks {
			if b.command != "state" {
				continue
			}
			states++
			sofar, err := allScenes[i].record(blocks[:j])
			check(t, err)
			if got, want := stateLines(served.Moments[len(sofar.Moments)-1]),
				leaderColumn.ReplaceAllString(b.output, ""); got != want {
				t.Errorf("scene %d shows\n%swant\n%s", i+1, got, want)
			}
		}
	}
	if states < len(allScenes) {
		t.Errorf("compared only %d states", states)
	}
}

func TestTheTourShowsExactlyTheTestedMessages(t *testing.T) {
	line := regexp.MustCompile(`(?m)(\d+) ms  (\w) -> (\w)  .*?(\(lost\))?$`)
	for i, text := range transcripts(t) {
		var got, want []string
		for _, m := range line.FindAllStringSubmatch(text, -1) {
			want = append(want, fmt.Sprint(m[1], m[2], m[3], m[4] != ""))
		}
		seen := map[int]bool{}
		for _, m := range fetchScene(t, fmt.Sprint("scenes/", i+1)).Moments {
			for _, f := range m.Messages {
				if !seen[f.ID] && !strings.Contains(f.From+f.To, "client") {
					got = append(got, fmt.Sprint(m.Millis, f.From, f.To, f.Lost))
				}
				seen[f.ID] = true
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("scene %d shows\n%v, want\n%v", i+1, got, want)
		}
	}
}

func TestASceneThatDiffersFromItsTranscriptIsNotShown(t *testing.T) {
	altered := strings.Replace(transcripts(t)[2], "A becomes Leader", "B becomes Leader", 1)
	if _, err := allScenes[2].record(parseTranscript(altered)); err == nil || !strings.Contains(err.Error(), "differs") {
		t.Errorf("got %v", err)
	}
}

func TestTimeoutsRunDown(t *testing.T) {
	var got [][2]int
	for _, m := range fetchScene(t, "scenes/2").Moments[1].Members {
		got = append(got, [2]int{m.LeftMillis, m.TimeoutMillis})
	}
	if want := [][2]int{{10, 160}, {100, 250}, {130, 280}}; !reflect.DeepEqual(got, want) {
		t.Errorf("after 150 ms: %v, want %v", got, want)
	}
}

func TestSentences(t *testing.T) {
	var got strings.Builder
	for i, c := range allScenes {
		s := fetchScene(t, fmt.Sprint("scenes/", i+1))
		fmt.Fprintf(&got, "# %d. %s\n", i+1, c.Title)
		for _, m := range s.Moments[s.Start:] {
			fmt.Fprintln(&got, map[bool]string{true: "    "}[m.Detail]+m.Text)
		}
	}
	compareWithFile(t, "testdata/sentences.txt", got.String())
}

func compareWithFile(t *testing.T, path, got string) {
	t.Helper()
	if *rewrite {
		check(t, os.WriteFile(path, []byte(got), 0o644))
	}
	want, err := os.ReadFile(path)
	check(t, err)
	if got != string(want) {
		t.Errorf("%s differs: run make golden and review the diff", path)
	}
}
