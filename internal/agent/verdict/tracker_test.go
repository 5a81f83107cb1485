package verdict

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// runEvents runs events, and returns the verdict and the memory as "STATE REASON STABLE | TRIAL FAILED".
// A document in capitals is a candidate.
func runEvents(t *testing.T, s Setup, events string) string {
	j, now := Start(SavedState{}, s), time.Unix(1, 0)
	conditions := map[string]Condition{"works": Works, "starting": Starting, "probe": ProbeFails, "action": ActionFails}
	for _, event := range strings.Fields(events) {
		verb, name, _ := strings.Cut(event, ":")
		document := Document{ETag: strings.ToLower(name), Candidate: name != strings.ToLower(name)}
		switch verb {
		case "get":
			if !j.Offer(document) {
				document = Document{}
			}
			j.Use(document)
		case "refuse":
			j.Offer(document)
			j.Refuse(document.ETag)
		case "copy":
			j.Use(Document{})
		case "works", "starting", "probe", "action":
			j.Observe(conditions[verb], now)
		case "hold":
			now = j.NextObservation()
			j.Observe(Works, now)
		case "crash":
			j.Exit(1)
		case "exit":
			j.Exit(0)
		case "leave":
			j.Leave()
		case "restart":
			j = Start(j.SavedState(), s)
		default:
			t.Fatalf("unknown event %s", event)
		}
	}
	v, m := j.Verdict(), j.SavedState()
	exited := map[bool]string{true: "exited"}[v.Facts.Exited]
	return strings.Join(strings.Fields(fmt.Sprint(v.State, " ", v.Reason, " ", exited, " ", v.Facts.Stable, " | ",
		strings.ToUpper(m.CandidateETag), " ", m.FailedETag)), " ")
}

func TestVerdictsAndSavedState(t *testing.T) {
	const healthy = "get:a works hold "
	program, sidecar := Setup{Channel: true, Supervises: true}, Setup{Channel: true}
	for _, c := range []struct {
		name         string
		setup        Setup
		events, want string
	}{
		{"a start is announced", program, "", "applying |"},
		{"a healthy program leaves no memory", program, healthy, "accepted worked |"},
		{"a candidate is on trial", program, healthy + "get:B works", "accepted worked | B"},
		{"completion ends the trial", program, healthy + "get:B works hold get:b works", "accepted worked |"},
		{"a stop ends the trial", program, healthy + "get:B works leave", "leaving worked |"},
		{"a stop doesn't excuse a failed probe", program, healthy + "get:B probe leave", "leaving worked | B"},
		{"a crash rejects the candidate", program, healthy + "get:B crash works", "rejected crash worked | B"},
		{"the next start isn't announced", program, healthy + "get:B crash restart", "| B"},
		{"it runs the copy", program, healthy + "get:B crash restart get:B works hold", "rejected crash worked | B"},
		{"SIGKILL counts as a crash", program, healthy + "get:B works restart get:B works hold", "rejected crash worked | B"},
		{"a promotion overrules the crash", program,
			healthy + "get:B crash restart get:B get:b works hold", "accepted worked |"},
		{"exit 0 is no acceptance", program, healthy + "get:B exit", "leaving exited worked |"},
		{"exit 0 is no failure", program, "get:a exit restart", "applying |"},

		{"a crash on stable is remembered", program, "get:a crash restart", "applying failed | a"},
		{"so is SIGKILL at the start", program, "get:a works restart", "applying failed | a"},
		{"so is a stop before it worked", program, "get:a starting leave restart", "applying failed | a"},
		{"so is a failed check", sidecar, "refuse:a restart", "applying failed | a"},
		{"a stop after it worked is not", program, "get:a works leave restart", "applying |"},
		{"nor is SIGKILL of a sidecar", sidecar, "get:a works restart", "applying |"},
		{"nor a crash without a channel", Setup{Supervises: true}, "get:a crash restart", "applying |"},
		{"a short success doesn't erase it", program, "get:a crash restart get:a works", "accepted failed | a"},
		{"a long one does", program, "get:a crash restart get:a works hold", "accepted worked |"},
		{"a new failure needs a new long success", sidecar, healthy + "probe works", "accepted failed | a"},
		{"success with an older document doesn't", sidecar,
			healthy + "refuse:b works refuse:C works", "rejected check failed | b"},
		{"a rescued reader keeps saying it", program, "get:a crash restart get:B works hold", "accepted failed | B a"},
		{"until the candidate is stable", program, "get:a crash restart get:B works hold get:b works", "accepted worked |"},
		{"and tries the candidate after each crash", program,
			"get:a crash restart get:B crash restart get:B works", "accepted failed | B a"},
		{"a crash with the copy counts", program, "get:B crash restart get:B crash restart get:B works",
			"accepted failed | B copy"},
		{"also during an outage", program, "get:a crash restart copy crash restart", "applying failed | a"},

		{"a draining program may fail", sidecar, healthy + "get:B works leave probe", "leaving worked |"},
		{"and gets documents without returning", sidecar, healthy + "leave get:B works", "leaving worked |"},
	} {
		if got := runEvents(t, c.setup, c.events); got != c.want {
			t.Errorf("%s: after %q got %q, want %q", c.name, c.events, got, c.want)
		}
	}
}

func TestOnlyAStartWithTheFailedDocumentAwaitsRescue(t *testing.T) {
	j := Start(SavedState{FailedETag: "a"}, Setup{Channel: true})
	if !j.AwaitsRescue(Document{ETag: "a"}) || j.AwaitsRescue(Document{ETag: "b"}) ||
		j.AwaitsRescue(Document{ETag: "b", Candidate: true}) {
		t.Error("AwaitsRescue should be true only for the stable document on which the program failed")
	}
	if j.Use(Document{}); j.AwaitsRescue(Document{ETag: "a"}) {
		t.Error("AwaitsRescue = true with a document in use, want false")
	}
}

func TestACrashReportsItsExitStatus(t *testing.T) {
	j, d := Start(SavedState{}, Setup{Supervises: true}), Document{ETag: "a"}
	j.Offer(d)
	j.Use(d)
	j.Exit(139)
	if got := j.Verdict().Facts.String(); got != "kind=agent; x-status=139" {
		t.Errorf("the facts are %q", got)
	}
}
