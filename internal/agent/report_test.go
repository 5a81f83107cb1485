//go:build unix

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/agent/verdict"
	"github.com/conclave-dev/conclave/pkg/client"
)

func onChannel(t *testing.T, o Options) *Agent {
	t.Helper()
	o.Render = client.RenderOptions{Channel: "live", Reader: "a"}
	a, err := build(o)
	must(t, err)
	must(t, a.startTracker())
	return a
}

// offerTagged offers a document whose ETag is its value.
func offerTagged(t *testing.T, a *Agent, value string, candidate bool) error {
	document := &client.Copy{Source: a.copies.source, Document: []byte(`{"mode":"` + value + `"}`)}
	return a.receive(t.Context(), readResult{document: document, etag: value, candidate: candidate})
}

func expectVerdict(t *testing.T, a *Agent, etag string, state client.ReaderState, reason client.RejectReason) {
	t.Helper()
	a.updateVerdict()
	got := a.verdicts.get(nil).Verdict()
	if want := (client.Verdict{ETag: etag, State: state, Reason: reason, Facts: got.Facts}); got != want {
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

	a.tracker.Leave() // A graceful shutdown.
	a.publishVerdict()
	a = onChannel(t, o)
	must(t, offerTagged(t, a, "new", true))

	a = onChannel(t, o) // A crash.
	if err := offerTagged(t, a, "new", true); !errors.Is(err, errCandidateCrashed) || !a.applyCopy(t.Context()) {
		t.Fatalf("after a crash: %v", err)
	}
	expectVerdict(t, a, "new", client.ReaderRejected, client.ReasonCrash)
	a.tracker.Leave()
	a.publishVerdict()
	if a = onChannel(t, o); a.copies.savedState.CandidateETag != "new" {
		t.Error("a start from the copy removed the marker")
	}
	must(t, offerTagged(t, a, "new", false)) // The rollout was promoted.
	expectCopy("new")
	if a = onChannel(t, o); a.copies.savedState.CandidateETag != "" {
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
		for range probeFailuresMax {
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
		"--on-change restart": {
			Program: []string{"true"}, Render: client.RenderOptions{Channel: "live", Reader: "a"},
		},
		"omit --release": {
			To:     to,
			Render: client.RenderOptions{Channel: "live", ReadOptions: client.ReadOptions{Release: "v1"}},
		},
		"never reports":                      {To: to, Once: true, Render: client.RenderOptions{Reader: "a"}},
		"letters, digits":                    {To: to, Render: client.RenderOptions{Reader: "a b"}},
		"must be an http:// or https:// URL": {To: to, Probe: "127.0.0.1:8080/healthz"},
	} {
		_, err := build(o)
		expectError(t, err, want)
	}
}

func TestTheFirstPollAnnouncesAStartUnlessItRejectsTheCandidate(t *testing.T) {
	o := Options{To: filepath.Join(t.TempDir(), "out"), Copy: t.TempDir()}
	for _, want := range []client.ReaderState{client.ReaderApplying, ""} {
		a := onChannel(t, o)
		if got := a.verdicts.get(nil).VerdictOn(""); got.State != want {
			t.Errorf("the first verdict is %+v, want %q", got, want)
		}
		must(t, os.WriteFile(a.copies.ownPath+".trial", []byte("new"), 0o600))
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
	var v sharedVerdict
	results, ended := make(chan readResult, 1), make(chan struct{})
	go func() {
		defer close(ended)
		follow(ctx, c, request{namespace: "pay", render: client.RenderOptions{Reader: "a"}}, &v, results)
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
	first := <-results
	must(t, first.err)
	expectReport("a; state=applying")
	var tracker verdict.Tracker
	tracker.Offer(verdict.Document{ETag: first.etag})
	tracker.Use(verdict.Document{ETag: first.etag})
	tracker.Observe(verdict.Works, time.Now())
	v.set(tracker)
	expectReport("a; state=accepted")
	expectReport("a; state=accepted") // The node may have recorded "applying" in between.
	v.leave()
	expectReport("a; state=leaving")
}

func TestAFailureOnStableOutlivesTheAgent(t *testing.T) {
	o := Options{To: filepath.Join(t.TempDir(), "out"), Copy: t.TempDir(), OnChange: "restart", Program: []string{"true"}}
	a := onChannel(t, o)
	must(t, offerTagged(t, a, "old", false))
	a.programEnded(t.Context(), 1)
	if first := onChannel(t, o).verdicts.get(nil).VerdictOn(""); first.Facts.Stable != client.StableFailed ||
		first.Facts.Unverified {
		t.Errorf("the first request says %+v", first)
	}
}

func TestOnChangeNothingIsUnverified(t *testing.T) {
	var log strings.Builder
	a := onChannel(t, Options{To: filepath.Join(t.TempDir(), "out")})
	a.log = slog.New(slog.NewTextHandler(&log, nil))
	must(t, a.startTracker())
	if !a.tracker.Verdict().Facts.Unverified || !strings.Contains(log.String(), "can't know that the program read") {
		t.Errorf("verdict %+v, log %q", a.tracker.Verdict(), log.String())
	}
}

func TestUndeliveredSignalDelaysAcceptance(t *testing.T) {
	pidFile := filepath.Join(t.TempDir(), "pid")
	a := onChannel(t, Options{To: filepath.Join(t.TempDir(), "out"), OnChange: "signal:TERM", PIDFile: pidFile})
	must(t, offerTagged(t, a, "new", true))
	must(t, a.notify(t.Context()))
	a.nextNotify.retryIf(false)
	for _, text := range []string{"", "no number", fmt.Sprint(os.Getpid())} {
		expectVerdict(t, a, "new", client.ReaderApplying, "")
		must(t, os.WriteFile(pidFile, []byte(text), 0o600))
		a.maintain(t.Context()) // A signal would end this test.
		if problem := a.status.Problems["on-change"]; (problem == "") != (text == fmt.Sprint(os.Getpid())) {
			t.Errorf("with %q in the PID file, the problem is %q", text, problem)
		}
	}
	expectVerdict(t, a, "new", client.ReaderAccepted, "")
}

func TestOnlyTheAgentsOwnHostMakesItLeave(t *testing.T) {
	a := onChannel(t, Options{To: filepath.Join(t.TempDir(), "out")})
	must(t, offerTagged(t, a, "new", true))
	own := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	foreign := httptest.NewRecorder()
	if a.status.handleLeave(foreign,
		httptest.NewRequestWithContext(own, http.MethodPut, "/leave", nil)); foreign.Code != http.StatusForbidden {
		t.Errorf("another host got status %d", foreign.Code)
	}
	expectVerdict(t, a, "new", client.ReaderAccepted, "")
	server := httptest.NewServer(http.HandlerFunc(a.status.handleLeave))
	defer server.Close()
	must(t, Leave(t.Context(), strings.TrimPrefix(server.URL, "http://127.0.0.1")))
	expectVerdict(t, a, "new", client.ReaderLeaving, "")
}
