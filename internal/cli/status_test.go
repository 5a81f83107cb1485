package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestStatusSaysWhatLostVotersMeanForTheQuorum(t *testing.T) {
	for reachable, want := range map[[2]bool]string{
		{true, true}: "", {true, false}: "one more failure", {false, false}: "no quorum",
	} {
		got := conclave(t, func(w http.ResponseWriter, r *http.Request) {
			answer(t, "GET "+r.URL.String(), fmt.Sprintf(`{"name":"a","members":[{"name":"a","role":"Voter","reachable":true},
				{"name":"b","role":"Voter","reachable":%t},{"name":"c","role":"Voter","reachable":%t},
				{"name":"d","role":"Learner","reachable":false}]}`, reachable[0], reachable[1]))(w, r)
		}, "", "status")
		// The learner has its own warning, which doesn't concern the quorum.
		unwanted := want == "" && strings.Count(got.err, "\n") != 1
		if got.status != exitOK || !strings.Contains(got.err, want) || unwanted {
			t.Errorf("reachable %v: got %+v, want the warning %q", reachable, got, want)
		}
	}
}

func TestStatusNamesBrokenMember(t *testing.T) {
	for _, test := range []struct{ report, state, warning string }{
		{`"reachable":true,"stalenessMillis":300`, "reachable", ""},
		{`"reachable":true,"stale":true,"stalenessMillis":72400,"staleCause":"its disk is full"`,
			"stale", "b is stale (last current 1m12s ago): its disk is full"},
		{`"reachable":true,"stale":true`, "stale", "b is stale: check its disk and network"},
		{`"reachable":false,"stale":true`, "unreachable", "b doesn't answer a"},
		{`"reachable":true,"stale":true,"forked":true`, "forked", "b has another history"},
		{`"reachable":true,"forkBackups":["/data/one","/data/two"]`, "reachable", "in /data/one, /data/two;"},
	} {
		got := conclave(t, func(w http.ResponseWriter, r *http.Request) {
			answer(t, "GET "+r.URL.String(), `{"name":"a","members":[{"name":"b",`+test.report+`}]}`)(w, r)
		}, "", "status")
		if got.status != exitOK || !strings.HasSuffix(got.out, " "+test.state+"\n") {
			t.Errorf("%s: got %+v, want the state %q", test.report, got, test.state)
		}
		if !strings.Contains(got.err, test.warning) || (test.warning == "" && got.err != "") {
			t.Errorf("%s: got the warning %q, want %q", test.report, got.err, test.warning)
		}
	}
}
