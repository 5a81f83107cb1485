package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestStatusSaysWhatLostVotersMeanForTheQuorum(t *testing.T) {
	for reachable, want := range map[[2]bool]string{{true, true}: "", {true, false}: "one more failure", {false, false}: "no quorum"} {
		got := conclave(t, func(w http.ResponseWriter, r *http.Request) {
			answer(t, "GET "+r.URL.String(), fmt.Sprintf(`{"name":"a","members":[{"name":"a","role":"Voter","reachable":true},
				{"name":"b","role":"Voter","reachable":%t},{"name":"c","role":"Voter","reachable":%t},
				{"name":"d","role":"Learner","reachable":false}]}`, reachable[0], reachable[1]))(w, r)
		}, "", "status")
		if got.status != exitOK || !strings.Contains(got.err, want) || want == "" && got.err != "" {
			t.Errorf("reachable %v: got %+v, want the warning %q", reachable, got, want)
		}
	}
}
