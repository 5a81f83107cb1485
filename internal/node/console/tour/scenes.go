package tour

import (
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft/testdata/scenes"
)

// scene is one animation of the console's tour of Raft. It replays a transcript, which is a test script of
// pkg/raft with its expected output. Part and Title are its line in the table of contents.
type scene struct {
	Part  string `json:"part"`
	Title string `json:"title"`
	file  string
	// from is the command at which playback starts, if earlier scenes show the rest.
	from string
}

const (
	overview    = "The basics"
	election    = "Leader election"
	replication = "Log replication"
	partition   = "A network partition"
)

var allScenes = []scene{
	{overview, "Everyone starts as a follower", "01-all-followers", ""},
	{overview, "A follower becomes a candidate", "02-becomes-candidate", ""},
	{overview, "The candidate becomes leader", "03-becomes-leader", ""},
	{overview, "A write reaches the leader", "04-change-to-leader", ""},
	{overview, "The leader replicates it", "05-replicates", "process A"},
	{overview, "A majority commits it", "06-commits", ""},
	{overview, "The followers apply it", "07-followers-commit", "process B C"},
	{election, "Random election timeouts", "08-election-timeout", ""},
	{election, "A new term begins", "09-timeout-candidate", ""},
	{election, "The candidate asks for votes", "10-request-vote", ""},
	{election, "One vote per term", "11-grants-vote", ""},
	{election, "A majority is enough", "12-elected", ""},
	{election, "The leader sends heartbeats", "13-heartbeats", ""},
	{election, "Heartbeats keep the term alive", "14-heartbeat-responses", ""},
	{election, "The leader crashes", "15-leader-crash", ""},
	{election, "A new leader takes over", "16-new-leader", ""},
	{election, "A split vote is a tie", "17-split-vote", ""},
	{replication, "Lost entries are sent again", "18-change-propagates", ""},
	{replication, "The client gets its answer", "19-client-answered", ""},
	{partition, "The network splits", "20-partition", "partition A,B C,D,E"},
	{partition, "Two leaders", "21-two-leaders", ""},
	{partition, "The minority can't commit", "22-minority-stalls", ""},
	{partition, "The majority commits", "23-majority-commits", "propose C client-2 SET 8"},
	{partition, "The network heals", "24-heals", "heal"},
	{partition, "The minority rolls back", "25-rolls-back", "heal"},
}

// recording holds the moments (frames) of a chapter, a scene or a visitor's session. Playback starts at moment
// Start.
type recording struct {
	Title   string   `json:"title,omitempty"`
	Summary string   `json:"summary,omitempty"`
	Start   int      `json:"start"`
	Moments []moment `json:"moments"`
}

// block is a command of a transcript, with the comment above it and its output.
type block struct{ comment, command, output string }

// parseTranscript splits a transcript at blank lines. A block has optional "#" comments, a command, a line
// "----" and the command's output.
func parseTranscript(text string) []block {
	var blocks []block
	for paragraph := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		head, output, _ := strings.Cut(paragraph, "\n----\n")
		b := block{output: output + "\n"}
		for line := range strings.SplitSeq(head, "\n") {
			if comment, ok := strings.CutPrefix(line, "#"); ok {
				b.comment = strings.TrimSpace(b.comment + comment)
			} else {
				b.command = line
			}
		}
		blocks = append(blocks, b)
	}
	return blocks
}

func (c scene) load() (recording, error) {
	text, err := scenes.Files.ReadFile(c.file + ".txt")
	if err != nil {
		return recording{}, err
	}
	return c.record(parseTranscript(string(text)))
}

// record runs a transcript. It fails if the run differs from the tested output.
func (c scene) record(blocks []block) (recording, error) {
	r := newRecorder()
	result := recording{Summary: blocks[0].comment}
	for _, b := range blocks {
		if b.command == c.from && result.Start == 0 {
			result.Start = len(r.moments) - 1
		}
		out, err := r.run(b.command)
		if err != nil {
			return recording{}, fmt.Errorf("scene %s: %w", c.file, err)
		}
		if out != b.output {
			return recording{}, fmt.Errorf("scene %s: %q differs from its transcript", c.file, b.command)
		}
	}
	result.Moments = r.moments
	return result, nil
}
