package cli

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func readersPage(members string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Conclave-Revision", "9")
		fmt.Fprint(w, "{", members, "}")
	}
}

func TestReadersWaitSucceedsOnlyOnEvidence(t *testing.T) {
	tier.Long(t)
	const silent = `"complete":true,"counts":{"accepted":2,"silent":1},"matching":1,"readers":[{"name":"c","state":"silent","revision":7}]`
	for _, c := range []struct {
		page, flag string
		status     int
		want       string
	}{
		{`"complete":true,"counts":{"accepted":2,"leaving":1}`, "--at-least=2", 0, "accepted revision 7: 2"},
		{`"complete":true,"counts":{"accepted":2,"leaving":1}`, "--at-least=3", 1, "2, of at least 3"},
		{`"complete":true`, "--ignore-silent", 1, "0, of at least 1; no reader matches"},
		{`"complete":true,"counts":{"accepted":1},"matching":1,"readers":[{"name":"c","state":"accepted","revision":4,"channel":"live"}]`,
			"--at-least=1", 1, "c (accepted at 4); readers of a channel get a write only through a rollout"},
		{`"incomplete":"the leader is new","counts":{"accepted":2}`, "--at-least=2", 1, "incomplete: the leader is new"},
		{silent, "--at-least=2", 1, "missing: c (silent at 7)"},
		{silent, "--ignore-silent", 0, "accepted revision 7: 2"},
	} {
		got := conclave(t, readersPage(c.page), "", "readers", "wait", "pay", "--revision=7", "--wait=700ms", c.flag)
		if got.status != c.status || !strings.Contains(got.out+got.err, c.want) {
			t.Errorf("%s with %s: %+v, want status %d and %q", c.page, c.flag, got, c.status, c.want)
		}
	}
}

func TestReadersListWarnsOfAnIncompleteTable(t *testing.T) {
	page := readersPage(`"incomplete":"the leader is new","readers":[{"name":"a","state":"rejected","reason":"crash","revision":7,"layers":["app/"]}]`)
	got := conclave(t, page, "", "readers", "list", "pay")
	if !strings.Contains(strings.Join(strings.Fields(got.out), " "), "a 7 rejected (crash) - app/") ||
		!strings.Contains(got.err, "the leader is new") {
		t.Errorf("got %+v, want the rejected reader and a warning about the new leader", got)
	}
}

func TestReadersAreGroupedByWhatTheyRun(t *testing.T) {
	got := conclave(t, readersPage(`"complete":true,"readers":[{"name":"a","state":"accepted","channel":"live","revision":6},
		{"name":"b","state":"accepted","channel":"live","revision":9,"candidate":true},{"name":"c","state":"accepted","channel":"live","revision":6},
		{"name":"d","state":"applying"}]`), "", "readers", "list", "pay")
	want := "channel live, candidate of revision 9, accepted: 1 of 4\nchannel live, release of revision 6, accepted: 2 of 4\nlive keys, applying: 1 of 4\n"
	if order := strings.Join(regexp.MustCompile(`(?m)^[a-d]`).FindAllString(got.out, -1), ""); got.err != want ||
		order != "bacd" {
		t.Errorf("got %+v, want the groups' counts and the order b, a, c, d", got)
	}
}
