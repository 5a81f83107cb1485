//go:build unix

package agent

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

func onChannel(t *testing.T, o Options) *Agent {
	t.Helper()
	o.Render = client.RenderOptions{Channel: "live", Reader: "a"}
	a, err := build(o)
	must(t, err)
	must(t, a.copies.open())
	return a
}

// offerTagged offers a document whose ETag is its value.
func offerTagged(t *testing.T, a *Agent, value string, candidate bool) error {
	document := &client.Copy{Source: a.copies.source, Document: []byte(`{"mode":"` + value + `"}`)}
	return a.receive(t.Context(), reading{document: document, etag: value, candidate: candidate})
}

func expectVerdict(t *testing.T, a *Agent, etag string, state client.ReaderState, reason client.RejectReason) {
	t.Helper()
	if got, want := a.verdict(), (client.Verdict{ETag: etag, State: state, Reason: reason}); got != want {
		t.Errorf("verdict %+v, want %+v", got, want)
	}
}

func TestACandidateIsSavedOnlyOnceItIsStable(t *testing.T) {
	o := Options{To: filepath.Join(t.TempDir(), "out"), Copy: t.TempDir()}
	a := onChannel(t, o)
	expectCopy := func(want string) {
		t.Helper()
		if saved, _ := a.copies.load(); len(saved) != 1 || string(saved[0].Document) != `{"mode":"`+want+`"}` {
			t.Fatalf("copies %+v, want %s", saved, want)
		}
	}
	must(t, offerTagged(t, a, "old", false))
	must(t, offerTagged(t, a, "new", true))
	expectVerdict(t, a, "new", client.ReaderAccepted, "")
	expectCopy("old")

	a.endTrial() // A stop in good order.
	a = onChannel(t, o)
	must(t, offerTagged(t, a, "new", true))

	a = onChannel(t, o) // A crash.
	if err := offerTagged(t, a, "new", true); !errors.Is(err, errCrashed) || !a.applyCopy(t.Context()) {
		t.Fatalf("after a crash: %v", err)
	}
	expectVerdict(t, a, "new", client.ReaderRejected, client.ReasonCrash)
	a.endTrial()
	if a = onChannel(t, o); a.copies.crashed != "new" {
		t.Error("a start from the copy removed the marker")
	}
	must(t, offerTagged(t, a, "new", false)) // Somebody promoted it.
	expectCopy("new")
	if a = onChannel(t, o); a.copies.crashed != "" {
		t.Error("the marker outlived the rollout")
	}
}

func TestVerdictFollowsCheckActionAndProbe(t *testing.T) {
	a := onChannel(t, Options{
		To: filepath.Join(t.TempDir(), "out"), Check: "grep -v broken {}", OnChange: "run:true",
		Probe: "http://127.0.0.1:1/", ProbeInterval: time.Hour, ProbeGrace: time.Hour,
	})
	expectError(t, offerTagged(t, a, "broken", true), "--check")
	expectVerdict(t, a, "broken", client.ReaderRejected, client.ReasonCheck)
	must(t, offerTagged(t, a, "good", true))
	expectVerdict(t, a, "good", client.ReaderApplying, "")
	a.nextNotify.retryIf(true)
	expectVerdict(t, a, "good", client.ReaderRejected, client.ReasonAction)
	a.nextNotify.retryIf(false)
	failProbes := func() {
		for range probeFailures {
			a.finishProbe(errors.New("refused"))
		}
	}
	failProbes() // The program is still starting.
	expectVerdict(t, a, "good", client.ReaderApplying, "")
	a.finishProbe(nil)
	expectVerdict(t, a, "good", client.ReaderAccepted, "")
	failProbes()
	expectVerdict(t, a, "good", client.ReaderRejected, client.ReasonProbe)
}

func TestContradictoryReaderOptions(t *testing.T) {
	to := filepath.Join(t.TempDir(), "out")
	for want, o := range map[string]Options{
		"--on-change restart":                {Program: []string{"true"}, Render: client.RenderOptions{Channel: "live", Reader: "a"}},
		"omit --release":                     {To: to, Render: client.RenderOptions{Channel: "live", ReadOptions: client.ReadOptions{Release: "v1"}}},
		"never reports":                      {To: to, Once: true, Render: client.RenderOptions{Reader: "a"}},
		"letters, digits":                    {To: to, Render: client.RenderOptions{Reader: "a b"}},
		"must be an http:// or https:// URL": {To: to, Probe: "127.0.0.1:8080/healthz"},
	} {
		_, err := build(o)
		expectError(t, err, want)
	}
}

func TestAChannelCanTakeASourceAwayAgain(t *testing.T) {
	for _, keys := range [][]string{nil, {"a"}} {
		o := Options{To: filepath.Join(t.TempDir(), "out"), Copy: t.TempDir()}
		o.Render = client.RenderOptions{Channel: "live", Reader: "a", Keys: client.Keys(keys...), Overlays: client.Overlay("prod/")}
		a, err := build(o)
		must(t, err)
		offer := func(text string, overlaid int, candidate bool) error {
			d := &client.Copy{Source: a.copies.source, Document: []byte(text), Keys: []int{1, overlaid}, Sources: []string{"a", "prod/a"}[:1+overlaid]}
			return a.receive(t.Context(), reading{document: d, etag: text, candidate: candidate})
		}
		must(t, offer("stable", 0, false))
		must(t, offer("adds an overlay", 1, true))
		must(t, offer("replaces that rollout", 0, true))
		must(t, offer("adds an overlay", 1, true))
		must(t, offer("withdrawn", 0, false))
		must(t, offer("completed", 1, false))
		expectError(t, offer("loses the overlay", 0, true), `"prod/`)
		must(t, offer("undone", 0, false))
		expectText(t, o.To, "undone")
	}
}

func TestTheFirstPollAnnouncesAStartUnlessItRejectsTheCandidate(t *testing.T) {
	o := Options{To: filepath.Join(t.TempDir(), "out"), Copy: t.TempDir()}
	for _, want := range []client.ReaderState{client.ReaderApplying, ""} {
		a := onChannel(t, o)
		if a.announceStart(); a.verdicts.on("", nil).State != want {
			t.Errorf("the first verdict is %+v, want %q", a.verdicts.on("", nil), want)
		}
		must(t, a.copies.markTrial("new"))
	}
}

func TestAVerdictIsRepeatedAfterItInterruptsAPoll(t *testing.T) {
	reports := make(chan string, 16)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"a"`)
		w.Header().Set("Conclave-Revision", "1")
		if r.Header.Get("If-None-Match") == "" {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte("{}"))
			return
		}
		if reports <- r.Header.Get("Conclave-Reader"); r.URL.Query().Has("wait") {
			<-r.Context().Done()
		}
		w.WriteHeader(http.StatusNotModified)
	}))
	defer node.Close()
	c, err := client.New(client.Options{Endpoints: []string{node.URL}})
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var v verdicts
	readings, ended := make(chan reading, 1), make(chan struct{})
	go func() {
		defer close(ended)
		follow(ctx, c, request{namespace: "pay", render: client.RenderOptions{Reader: "a"}}, &v, readings)
	}()
	defer func() { cancel(); <-ended }()
	expectReport := func(want string) {
		t.Helper()
		select {
		case got := <-reports:
			if got != want {
				t.Fatalf("report %q, want %q", got, want)
			}
		case <-time.After(20 * time.Second): // less than a poll
			t.Fatalf("no report %q", want)
		}
	}
	first := <-readings
	must(t, first.err)
	expectReport("a; state=applying")
	v.set(client.Verdict{ETag: first.etag, State: client.ReaderAccepted})
	expectReport("a; state=accepted")
	expectReport("a; state=accepted") // The node may have recorded "applying" in between.
}
