package readertable

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// MaxPoll is the longest wait of a render that carries a report.
	MaxPoll = 30 * time.Second
	// RefillTime is how long a new table takes to hear from every reader.
	RefillTime = 45 * time.Second
	// SilentAfter is the age of a reader's last report from which it is silent.
	SilentAfter = 75 * time.Second
	// ForgetAfter is the age of a reader's last report at which its row is dropped.
	ForgetAfter = 10 * time.Minute
	// MaxNameBytes limits a reader's name. It fits any host name.
	MaxNameBytes = 253
)

// The table stores an index into these lists. Reasons are fixed words, because a
// program's output may quote values.
var (
	states  = []State{Applying, Accepted, Rejected, Leaving}
	reasons = []string{"", "check", "action", "probe", "crash", ReasonRestarted}
)

// Report is one reader's verdict on its document, with the details that the serving node adds. Row describes the
// fields that have no comment here.
type Report struct {
	Identity string `json:",omitempty"`
	Teams    string `json:",omitempty"`
	Name     string
	Request  Request
	State    State
	Reason   string `json:",omitempty"`
	// Revision is the revision of the document that the verdict is about, or 0 if the reader's document is outdated.
	Revision uint64 `json:",omitempty"`
	// Rollout is the ID of the rollout whose candidate (new release) the reader is given, or 0.
	Rollout uint64 `json:",omitempty"`
	Facts   Facts  `json:",omitzero"`
	// Step is the rollout's step, and Stable is the channel's StableSince.
	Step   uint8  `json:",omitempty"`
	Stable uint64 `json:",omitempty"`
	// Sent marks a report that the member makes by itself, when it ends a poll with a candidate.
	Sent bool `json:",omitempty"`
	// Started is set if the reader says that it is applying, and has no document yet.
	Started bool `json:",omitempty"`
	// ShortForm is as in Row. FormerLayers, unless empty, were the reader's Request.Layers under the last stable
	// release. The report replaces the row that has them.
	ShortForm    bool   `json:",omitempty"`
	FormerLayers string `json:",omitempty"`
	// Age is how long the report waited in the node. It replaces a timestamp, because members' clocks may
	// differ.
	Age time.Duration
	// Number orders the reports of one outbox.
	Number uint64
}

// ParseReport reads a Conclave-Reader header, such as "web-0; state=rejected; reason=crash", into a report's
// Name, State, Reason and Started. The caller clears Started if the request names a document.
func ParseReport(header string) (Report, error) {
	name, parameters, _ := strings.Cut(header, ";")
	r := Report{Name: strings.TrimSpace(name), State: Applying}
	if invalidName(r.Name) {
		return r, fmt.Errorf("the name %.80q must have 1 to %d letters, digits and characters of . _ - : @ /",
			r.Name, MaxNameBytes)
	}
	seen := map[string]bool{}
	for parameter := range strings.SplitSeq(parameters, ";") {
		key, value, _ := strings.Cut(strings.TrimSpace(parameter), "=")
		switch {
		case key == "" && value == "":
			continue
		case seen[key]:
			return r, fmt.Errorf("%s appears twice", key)
		case key == "state" && slices.Contains(states, State(value)):
			r.State = State(value)
			r.Started = State(value) == Applying
		case key == "state":
			return r, fmt.Errorf("state %.80q is unknown; use applying, accepted, rejected or leaving", value)
		// A reader can give neither the empty reason nor ReasonRestarted, which only the leader infers.
		case key == "reason" && slices.Contains(reasons[1:len(reasons)-1], value):
			r.Reason = value
		case key == "reason":
			return r, fmt.Errorf("reason %.80q is unknown; use check, action, probe or crash", value)
		default:
			return r, fmt.Errorf("parameter %.80q is unknown; use state and reason", key)
		}
		seen[key] = true
	}
	if r.Reason != "" && r.State != Rejected {
		return r, fmt.Errorf("a reason needs state=rejected, not %s", r.State)
	}
	return r, nil
}

func invalidName(name string) bool {
	return name == "" || len(name) > MaxNameBytes || strings.ContainsFunc(name, invalidNameRune)
}

func invalidNameRune(c rune) bool {
	isLetter := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')
	isDigit := c >= '0' && c <= '9'
	return !isLetter && !isDigit && !strings.ContainsRune("._-:@/", c)
}

func (r *Request) textBytes() int64 {
	return int64(len(r.Namespace) + len(r.Channel) + len(r.Layers) + len(r.Keys) +
		len(r.Format) + len(r.Profile) + len(r.Separator))
}

// fairShare returns the largest share such that the sizes, each cut to it, fit the budget. For the sizes 1, 8
// and 9 and a budget of 11, that is 5. It sorts sizes, which must not be empty.
func fairShare(sizes []int64, budget int64) int64 {
	slices.Sort(sizes)
	for i, size := range sizes {
		if share := budget / int64(len(sizes)-i); size > share {
			return share
		}
		budget -= size
	}
	return sizes[len(sizes)-1]
}
