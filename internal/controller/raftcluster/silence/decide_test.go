package silence

import (
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// parseCluster reads the states of the pods a, b, c and so on, separated by commas. A state begins
// with the leader's contact, or "-" for none.
func parseCluster(states string) (contacts map[string]admin.Contact, pods []Pod) {
	contacts = map[string]admin.Contact{}
	for i, state := range strings.Split(states, ", ") {
		pod := Pod{
			Name:        string(rune('a' + i)),
			Ready:       !strings.Contains(state, "unready"),
			Terminating: strings.Contains(state, "terminating"),
			Leaving:     strings.Contains(state, "leaving"),
			Excluded:    strings.Contains(state, "excluded"),
		}
		if contact := strings.Fields(state)[0]; contact != "-" {
			contacts[pod.Name] = admin.Contact(contact)
		}
		pods = append(pods, pod)
	}
	return contacts, pods
}

func TestDecide(t *testing.T) {
	for name, test := range map[string]struct {
		pods        string
		sinceLeader time.Duration
		want        string
	}{
		"healthy":                  {"heard, heard, heard", 0, ""},
		"late":                     {"heard, heard, late", 0, ""},
		"silent":                   {"heard, heard, silent", 0, "c"},
		"not a member":             {"heard, heard, -", 0, ""},
		"unready":                  {"heard, heard, silent unready", 0, ""},
		"terminating":              {"heard, heard, silent terminating", 0, ""},
		"heard again":              {"heard, heard, heard excluded", 0, ""},
		"heard again, but unready": {"heard, heard, heard excluded unready", 0, ""},
		"turned unready":           {"heard, heard, silent excluded unready", 0, "c"},
		"unheard by a new leader":  {"heard, heard, late excluded", 0, "c"},
		"no leader for 14 s":       {"-, -, - excluded", 14 * time.Second, "c"},
		"no leader for 15 s":       {"-, -, - excluded", 15 * time.Second, ""},
		"old report":               {"heard, heard, silent", 15 * time.Second, ""},
		"swap":                     {"heard, silent, heard excluded", 0, "b"},
		"one of two":               {"heard, silent", 0, ""},
		"two of five":              {"heard, heard, heard, silent, silent", 0, "d e"},
		"limit keeps the first":    {"heard, silent, late excluded", 0, "c"},
		"limit prefers ready pods": {"heard, silent excluded unready, silent, heard", 0, "c"},
		"scale-in counts":          {"heard, heard, silent, silent, heard leaving", 0, "c"},
		"scale-in takes priority":  {"heard, heard, silent excluded, heard leaving", 0, ""},
		"scale-in has ended":       {"heard, heard, silent, - leaving terminating", 0, "c"},
		"scale-in of two":          {"heard, heard leaving", 0, ""},
		"last ready pod":           {"heard unready, heard terminating, silent excluded", 0, ""},
	} {
		contacts, pods := parseCluster(test.pods)
		excluded := Decide(Report{Members: contacts, SinceLeader: test.sinceLeader}, pods)
		if got := strings.Join(excluded, " "); got != test.want {
			t.Errorf("%s: Decide(%s) = %q, want %q", name, test.pods, got, test.want)
		}
	}
}
