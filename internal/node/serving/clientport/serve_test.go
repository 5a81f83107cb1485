package clientport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness"
)

type noCluster struct{}

func (noCluster) Cluster(context.Context) (httpapi.ClusterStatus, error) {
	return httpapi.ClusterStatus{}, nil
}

// servedPorts is a plain client port with one connection. A test's handler serves the paths under /console/.
type servedPorts struct {
	*Ports
	conn    net.Conn
	replies *bufio.Reader
	stop    context.CancelFunc
	// stopped is closed when Serve has returned.
	stopped chan struct{}
}

func serveConsole(t *testing.T, console http.HandlerFunc) *servedPorts {
	store, err := config.NewStore(config.NewState(), new(replicator.Replicator), config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	p, err := New(Options{Listen: Addresses{HTTP: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	unready := func() (bool, string) { return false, "a reason that names members" }
	if err := p.Open(httpapi.Options{Store: store, Cluster: noCluster{}, Console: console}, nil, unready); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	s := &servedPorts{Ports: p, stop: stop, stopped: make(chan struct{})}
	go func() {
		defer close(s.stopped)
		if err := p.Serve(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("Serve() = %v, want the context's error", err)
		}
	}()
	t.Cleanup(func() { <-s.stopped })
	if s.conn, err = net.Dial("tcp", p.Addresses().HTTP); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.conn.Close() })
	_ = s.conn.SetDeadline(time.Now().Add(time.Minute)) // It only keeps a failing test from hanging.
	s.replies = bufio.NewReader(s.conn)
	return s
}

func (s *servedPorts) send(path string) {
	fmt.Fprintf(s.conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path) // The next read reports a failure.
}

func (s *servedPorts) wantReply(t *testing.T, want string) {
	t.Helper()
	response, err := http.ReadResponse(s.replies, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || string(body) != want {
		t.Fatalf("reply = %q, %v; want %q", body, err, want)
	}
}

func replyAccepted(w http.ResponseWriter, _ *http.Request) {
	w.WriteHeader(http.StatusAccepted)
	_, _ = io.WriteString(w, "accepted")
}

func TestEachRequestIsMeasuredOnce(t *testing.T) {
	s := serveConsole(t, replyAccepted)
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.requestDurations)
	for i := range 2 {
		s.send("/console/")
		s.wantReply(t, "accepted")
		families, err := registry.Gather()
		if err != nil || len(families) != 1 || len(families[0].GetMetric()) != 1 {
			t.Fatalf("Gather() = %v, %v; want one series", families, err)
		}
		series := families[0].GetMetric()[0]
		var labels []string
		for _, label := range series.GetLabel() {
			labels = append(labels, label.GetValue())
		}
		got := fmt.Sprint(labels, series.GetHistogram().GetSampleCount())
		if want := fmt.Sprint("[GET other 202] ", i+1); got != want {
			t.Errorf("labels and count = %s, want %s", got, want)
		}
	}
}

func TestServeWaitsForRunningRequest(t *testing.T) {
	began, finish := make(chan struct{}), make(chan struct{})
	s := serveConsole(t, func(w http.ResponseWriter, r *http.Request) {
		close(began)
		<-finish
		replyAccepted(w, r)
	})
	s.send("/console/slow")
	<-began
	s.stop()
	select {
	case <-s.stopped:
		t.Error("Serve returned during a request")
	case <-time.After(100 * time.Millisecond):
	}
	close(finish)
	s.wantReply(t, "accepted")
	harness.Until(t, "no connection", func() bool {
		open, _ := s.Connections.Open()
		return open == 0
	})
}

func TestReadyzTakesAnyHostAndHidesTheReason(t *testing.T) {
	s := serveConsole(t, replyAccepted)
	fmt.Fprint(s.conn, "GET /readyz HTTP/1.1\r\nHost: balancer.example\r\n\r\n")
	s.wantReply(t, "not ready\n")
}

func TestHandlerPanicIsCounted(t *testing.T) {
	s := serveConsole(t, func(http.ResponseWriter, *http.Request) { panic("a bug") })
	before := httpserver.Panics()
	s.send("/console/")
	reply, _ := io.ReadAll(s.replies)
	if got := httpserver.Panics() - before; got != 1 || len(reply) > 0 {
		t.Errorf("got %d panics and the reply %q, want 1 and none", got, reply)
	}
}
