package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// completedWith is a node whose channel has completed a rollout. Its summaries lack the readers, as they do if the
// leader is slow, so a command asks the handler readers.
func completedWith(readers http.HandlerFunc) http.HandlerFunc {
	const channel = `{"name":"live","namespace":"pay","stable":"live-r6","policy":{"prefix":"app/"},"rollout":{"id":7,"state":"completed","release":"live-r6"}}`
	return func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/readers/") {
			readers(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Conclave-Revision", "48")
		if r.URL.Path == "/v1/channels" {
			fmt.Fprint(w, `{"channels":[`+channel+`]}`)
			return
		}
		fmt.Fprint(w, channel)
	}
}

func TestEverySummaryShowsFailingReaders(t *testing.T) {
	for want, readers := range map[string]http.HandlerFunc{
		"2 of 3 rejected (r1: crash, ...)": readersPage(`"complete":true,"counts":{"rejected":2,"accepted":1,"leaving":4},"readers":[{"name":"r1","reason":"crash"}]`),
		"(r1: crash with exit status 139)": readersPage(`"complete":true,"counts":{"rejected":1},"readers":[{"name":"r1","reason":"crash","exitStatus":139}]`),
		"2 of 2 silent, 2 of 2 failed on":  readersPage(`"complete":true,"counts":{"silent":2},"documents":[{"failing":1},{"failing":1}]`),
		"their state is unknown":           refuse(http.StatusForbidden, `"code":"forbidden","title":"Forbidden"`),
	} {
		for _, line := range []string{
			"channel list pay", "channel get pay live", "rollout status pay live", "rollout wait pay live",
			"rollout start pay live --now", "rollout promote pay live", "rollout undo pay live", "rollout withdraw pay live",
		} {
			got := conclave(t, completedWith(readers), "", words(line)...)
			if got.status != 0 || !strings.Contains(got.out+got.err, want) {
				t.Errorf("%s: got %+v, want %q", line, got, want)
			}
		}
	}
}

func TestASummaryOfWorkingReadersSaysNothingOfThem(t *testing.T) {
	node := completedWith(readersPage(`"complete":true,"counts":{"accepted":2,"applying":1,"leaving":1}`))
	if got := conclave(t, node, "", "channel", "list", "pay"); strings.Contains(got.out, "READERS") || got.err != "" {
		t.Errorf("channel list: got %+v, want no mention of readers", got)
	}
	got := conclave(t, node, "", "channel", "list", "pay", "-o", "json")
	if !strings.HasPrefix(got.out, `{"name":"live",`) || !strings.Contains(got.out, `"readers":{"total":3,"rejected":0,`) {
		t.Errorf("got %+v, want the channel live with 3 readers and no rejection", got)
	}
	node = completedWith(readersPage(`"incomplete":"the leader is new"`))
	if got := conclave(t, node, "", "channel", "list", "pay"); !strings.Contains(got.err,
		"readers may be missing: the leader is new") {
		t.Errorf("channel list: got %+v, want a warning of missing readers", got)
	}
}

func TestTheLogShowsTwoDifferentSides(t *testing.T) {
	g := newAPIFixture(t)
	for _, c := range [][4]string{
		{"db1", "db1\n", `db1 -> "db1\n"`, "host"},
		{"l: [alpha, beta]\n", "l: [alpha]\n", "l[1]: beta -> (absent)", "a.yaml"},
		{"a {\n  listen 80;\n}\n", "a {\n  listen 81;\n}\n", `line 2: "  listen 80;" -> "  listen 81;"`, "nginx.conf"},
	} {
		g.want("put pay "+c[3]+" -", c[0], 0, "")
		g.want("put pay "+c[3]+" -", c[1], 0, "")
		g.want("log pay --count 1", "", 0, c[2])
	}
}
