package tour

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

//go:embed story.txt
var storyScript string

// recordStory records the tour's chapters as moments, the frames of an animation. In story.txt, a chapter starts
// with the line "= Title", followed by a line of summary and its script. Those chapters share one simulated
// cluster.
func recordStory() ([]recording, error) {
	problem, err := recordProblem()
	if err != nil {
		return nil, err
	}
	story := []recording{problem}
	r := newRecorder()
	for _, text := range strings.Split(storyScript, "\n= ")[1:] {
		lines := strings.Split(strings.TrimSpace(text), "\n")
		chapter := recording{Title: lines[0], Summary: lines[1]}
		if chapter.Moments, err = r.recordChapter(lines[2:]); err != nil {
			return nil, fmt.Errorf("chapter %q: %w", chapter.Title, err)
		}
		story = append(story, chapter)
	}
	return story, nil
}

// recordChapter runs one chapter's lines and returns its moments. A line that starts with "> " is narration.
// Other lines are commands, whose generated sentences are marked as details.
func (r *recorder) recordChapter(lines []string) ([]moment, error) {
	r.moments = nil
	// Only the clients that are still waiting carry over from the previous chapter.
	r.clients = slices.DeleteFunc(r.clients, func(c client) bool { return c.State != "waiting" })
	for _, line := range lines {
		first := len(r.moments)
		if sentence, ok := strings.CutPrefix(line, "> "); ok {
			r.addMoment(sentence, nil, false)
			continue
		}
		if _, err := r.run(line); err != nil {
			return nil, err
		}
		for i := first; i < len(r.moments); i++ {
			r.moments[i].Detail = true
		}
	}
	return r.moments, nil
}

// The two clients' writes in the first chapter.
const (
	firstWrite  = "SET 3"
	secondWrite = "SET 8"
)

// problemSteps is the script of the first chapter. Each step becomes one moment.
var problemSteps = []struct {
	text string
	// a and b are the commands for the replicas A and B.
	a, b     []string
	messages []message
}{
	{
		text: "Two replicas keep copies of one value, so that it survives if one of them fails.",
		a:    []string{"cluster A", "elect A"},
		b:    []string{"cluster B", "elect B"},
	},
	{
		text: "Two clients write at the same time, each to a different replica.",
		messages: []message{
			{ID: 1, From: "client-1", To: "A", Kind: "client", Label: firstWrite},
			{ID: 2, From: "client-2", To: "B", Kind: "client", Label: secondWrite},
		},
	},
	{
		text: "Each replica applies its client's write, and passes it on to the other.",
		a:    []string{"propose A client-1 " + firstWrite},
		b:    []string{"propose B client-2 " + secondWrite},
		messages: []message{
			{ID: 3, From: "A", To: "B", Kind: "log", Label: firstWrite},
			{ID: 4, From: "B", To: "A", Kind: "log", Label: secondWrite},
		},
	},
	{
		text: "Both have applied the same writes, in opposite orders. A holds 8 and B holds 3, and nothing will correct that.",
		a:    []string{"propose A B " + secondWrite},
		b:    []string{"propose B A " + firstWrite},
	},
	{text: "Replicas must agree on one order of writes, even when machines and networks fail. That is what Raft does."},
}

// recordProblem records the first chapter, in which two replicas apply writes in different orders. Each replica
// is a cluster of one member.
func recordProblem() (recording, error) {
	problem := recording{
		Title:   "Two replicas disagree",
		Summary: "Copies of a value are easy to make. Keeping them equal is the hard part.",
	}
	a := newRecorder()
	b := newRecorder()
	for i, step := range problemSteps {
		for r, commands := range map[*recorder][]string{a: step.a, b: step.b} {
			if err := r.runAll(append(commands, "settle")...); err != nil {
				return recording{}, fmt.Errorf("chapter %q: %w", problem.Title, err)
			}
		}
		m := moment{
			Text:     step.text,
			Messages: step.messages,
			View:     raftscript.View{Members: slices.Concat(a.view.Members, b.view.Members)},
		}
		for j, member := range m.Members {
			m.Members[j] = asReplica(member)
		}
		// The clients appear after the first step, and wait until the replicas have a write in their logs.
		if i > 0 {
			state := "done"
			if len(m.Members[0].Log) == 0 {
				state = "waiting"
			}
			m.Clients = []client{
				{Name: "client-1", Command: firstWrite, State: state},
				{Name: "client-2", Command: secondWrite, State: state},
			}
		}
		problem.Moments = append(problem.Moments, m)
	}
	return problem, nil
}

// asReplica removes roles, terms and no-ops, which the first chapter hasn't introduced.
func asReplica(m raftscript.MemberView) raftscript.MemberView {
	replica := raftscript.MemberView{Name: m.Name, Role: "Replica", Value: m.Value, Log: []raftscript.EntryView{}}
	for _, e := range m.Log {
		if e.Command != "" {
			e.Index = raft.Index(len(replica.Log) + 1)
			e.Term = 0
			replica.Log = append(replica.Log, e)
		}
	}
	return replica
}
