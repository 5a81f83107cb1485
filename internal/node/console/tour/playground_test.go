package tour

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const loopback = "127.0.0.1:1"

func fetch(interactive bool, peer, path string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/console/tour-api/"+path, nil)
	r.RemoteAddr = peer
	Handler(interactive).ServeHTTP(w, r)
	return w
}

func fetchScene(t *testing.T, path string) (s recording) {
	t.Helper()
	w := fetch(true, loopback, path)
	if w.Code != http.StatusOK {
		t.Fatalf("%s: %d %s", path, w.Code, w.Body)
	}
	check(t, json.Unmarshal(w.Body.Bytes(), &s))
	return s
}

func session(actions ...string) string { return "play?" + url.Values{"do": actions}.Encode() }

func TestAVisitorRollsBackAMinoritysWrite(t *testing.T) {
	actions := []string{"cut A", "cut B", "write A", "wait 400", "write D", "heal", "wait 400"}
	all := fetchScene(t, session(actions...)).Moments
	end := all[len(all)-1]
	for _, m := range end.Members {
		if m.Value != "2" {
			t.Errorf("%s has value %q, want 2", m.Name, m.Value)
		}
	}
	if end.Clients[0].State != "failed" || end.Clients[1].State != "done" {
		t.Errorf("clients: %+v", end.Clients)
	}
	head, tail := fetchScene(t, session(actions[:4]...)).Moments, fetchScene(t, session(actions...)+"&seen=4").Moments
	if !reflect.DeepEqual(slices.Concat(head, tail[1:]), all) {
		t.Error("a session fetched in two parts differs from the whole")
	}
}

func TestThePlaygroundNeedsNodeDevAndLoopback(t *testing.T) {
	for interactive, peer := range map[bool]string{false: loopback, true: "192.0.2.1:1"} {
		if w := fetch(interactive, peer, "play"); w.Code != http.StatusNotFound {
			t.Errorf("interactive %v from %s: %d", interactive, peer, w.Code)
		}
		if w := fetch(interactive, peer, "scenes"); !strings.Contains(w.Body.String(), `"playground":false`) {
			t.Errorf("interactive %v from %s: %s", interactive, peer, w.Body)
		}
	}
}

func TestBadActionsAreRefused(t *testing.T) {
	for path, want := range map[string]string{
		session("flood A"):            "use heal",
		session("crash F"):            "from A to E",
		session("crash A B"):          "from A to E",
		session("wait 60000"):         "wait 400",
		session(""):                   "action 1",
		session("restart A"):          "A runs already",
		session("crash A", "write A"): "A does not run",
		"play?seen=1":                 "seen:",
		session(slices.Repeat([]string{"heal"}, maxActions+1)...): "start over",
	} {
		if w := fetch(true, loopback, path); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%.60s: %d %s, want %q", path, w.Code, w.Body, want)
		}
	}
}

func TestRandomSessionsOfFullLengthPlay(t *testing.T) {
	for seed := range tier.ShortSize[uint64](3, 10) {
		random, down := rand.New(rand.NewPCG(seed, 0)), map[string]bool{}
		var actions []string
		for range maxActions {
			verbs := []string{
				"write ", "write ", "crash ", "cut ", "slow ", "fast ", "fast ", "heal", "wait 100", "wait 400", "wait 400",
			}
			action, member := verbs[random.IntN(len(verbs))], string(rune('A'+random.IntN(5)))
			if down[member] {
				action = "restart "
			}
			down[member] = action == "crash "
			if strings.HasSuffix(action, " ") {
				action += member
			}
			actions = append(actions, action)
		}
		s, err := runSession(actions, 0)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for _, m := range s.Moments {
			if strings.ContainsAny(m.Text, "$[|%") || strings.Contains(m.Text, "a message") {
				t.Fatalf("seed %d: %q", seed, m.Text)
			}
		}
	}
}

func TestCutOffThirdMemberGetsNoQuorum(t *testing.T) {
	members := []raftscript.MemberView{
		{Name: "A"}, {Name: "B"}, {Name: "C", Side: 2}, {Name: "D", Side: 2}, {Name: "E", Side: 2},
	}
	for name, want := range map[string]string{"C": "partition A,B D,E C", "A": "partition A,C,D,E B"} {
		if got := moveAcross(members, name); got != want {
			t.Errorf("moveAcross(%s) = %q, want %q", name, got, want)
		}
	}
}
