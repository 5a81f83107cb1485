package tour

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

func fetchStory(t *testing.T) (story []recording) {
	t.Helper()
	w := fetch(false, loopback, "story")
	if err := json.Unmarshal(w.Body.Bytes(), &story); err != nil {
		t.Fatalf("%v: %s", err, w.Body)
	}
	return story
}

// picture writes what a moment shows without details. An uncommitted write has a question mark.
func picture(m moment) (text string) {
	for _, member := range m.Members {
		var log []string
		for _, e := range member.Log {
			if e.Command != "" && e.Saved {
				log = append(log, e.Command+map[bool]string{false: "?"}[e.Committed])
			}
		}
		text += fmt.Sprintf("    %s %-9s term %d  vote %s  value %s  timeout %3d  [%s]\n",
			member.Name, member.Role, member.Term,
			cmp.Or(member.Vote, "-"), cmp.Or(member.Value, "-"), member.LeftMillis, strings.Join(log, ", "))
	}
	var rest []string
	for _, f := range m.Messages {
		if !f.Detail {
			rest = append(rest, fmt.Sprintf("%s>%s %s%s", f.From, f.To, f.Label, map[bool]string{true: " (lost)"}[f.Lost]))
		}
	}
	for _, d := range m.Dropped {
		rest = append(rest, d.Member+" dropped "+d.Command)
	}
	for _, c := range m.Clients {
		rest = append(rest, c.Name+" "+c.State)
	}
	return text + strings.TrimRight("    "+strings.Join(rest, ", "), " ") + "\n"
}

// The sentences are fixed text, so the file puts each beside the state that Raft computed.
func TestStorySentencesMatchTheirPictures(t *testing.T) {
	var got strings.Builder
	for i, chapter := range fetchStory(t) {
		fmt.Fprintf(&got, "# %d. %s\n", i+1, chapter.Title)
		for _, m := range chapter.Moments {
			if !m.Detail {
				got.WriteString(m.Text + "\n" + picture(m))
			}
		}
	}
	compareWithFile(t, "testdata/story.txt", got.String())
}

func TestStoryDefinesTermBeforeUsingIt(t *testing.T) {
	for _, chapter := range fetchStory(t) {
		for _, m := range chapter.Moments {
			if !m.Detail && strings.Contains(m.Text, "term") {
				if !strings.HasPrefix(m.Text, "Raft divides time into numbered terms") {
					t.Errorf("the first use of the word is %q", m.Text)
				}
				return
			}
		}
	}
	t.Error("the story never defines a term")
}

func TestDeposedLeaderDoesNotLeadAgain(t *testing.T) {
	var story, scenes []moment
	for _, chapter := range fetchStory(t)[1:] {
		story = append(story, chapter.Moments...)
	}
	for n := 22; n <= 25; n++ {
		s := fetchScene(t, fmt.Sprint("scenes/", n))
		scenes = append(scenes, s.Moments[s.Start:]...)
	}
	for name, moments := range map[string][]moment{"story": story, "scenes": scenes} {
		down := slices.IndexFunc(moments, func(m moment) bool { return strings.HasSuffix(m.Text, "steps down.") })
		if down < 0 {
			t.Fatalf("%s: nobody steps down", name)
		}
		for _, m := range moments[down:] {
			if memberOf(m.View, "B").Role == "Leader" {
				t.Errorf("%s: B leads at %q", name, m.Text)
			}
		}
	}
}

func TestScenesMarkPreVotesNoOpsAndDiskWritesAsDetails(t *testing.T) {
	for i := range allScenes {
		for _, m := range fetchScene(t, fmt.Sprint("scenes/", i+1)).Moments {
			for _, words := range []string{"would vote", "no-op", "to disk"} {
				if strings.Contains(m.Text, words) && !m.Detail {
					t.Errorf("scene %d shows %q without details", i+1, m.Text)
				}
			}
		}
	}
	end := fetchScene(t, "scenes/25").Moments
	write := raftscript.EntryView{Index: 3, Term: 1, Command: "SET 3", Saved: true}
	if got, want := end[len(end)-1].Dropped, []droppedWrite{{"A", write}, {"B", write}}; !slices.Equal(got, want) {
		t.Errorf("scene 25 ends with dropped writes %v, want %v", got, want)
	}
}
