//go:build unix

package agent

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestGraceAfterAStopSignalAppliesOnlyIfGiven(t *testing.T) {
	for given, want := range map[bool]int{false: 42, true: 128 + int(syscall.SIGKILL)} {
		dir := t.TempDir()
		shutdown := map[bool]string{false: "0.2", true: "60"}[given]
		a, err := build(Options{Grace: time.Millisecond, GraceGiven: given, Program: []string{
			"sh", "-c", `trap 'sleep $1; exit 42' TERM; : > "$0/up"; while :; do sleep 0.05; done 2>/dev/null`, dir, shutdown,
		}})
		must(t, err)
		must(t, offer(t, a, "A='1'\n"))
		must(t, a.startProgram())
		for _, err := os.Stat(dir + "/up"); err != nil; _, err = os.Stat(dir + "/up") {
			time.Sleep(time.Millisecond)
		}
		ctx, stop := context.WithCancelCause(t.Context())
		stop(stopError{syscall.SIGTERM})
		if got := a.stopProgram(ctx); got != want {
			t.Errorf("--grace given %v: exit code %d, want %d", given, got, want)
		}
	}
}

func TestProgramInheritsAnIgnoredHangup(t *testing.T) {
	signals := make(chan os.Signal, 1)
	for onChange, want := range map[string]int{"nothing": 0, "signal:HUP": 128 + int(syscall.SIGHUP)} {
		signal.Ignore(syscall.SIGHUP) // as under nohup
		program := []string{"sh", "-c", "kill -HUP $$"}
		a, err := build(Options{To: t.TempDir() + "/out", OnChange: onChange, Program: program})
		must(t, err)
		signal.Notify(signals, syscall.SIGHUP)
		c := serveRender(t, `{"a":1}`)
		if got, err := a.Run(t.Context(), c, signals); err != nil || got != want {
			t.Errorf("--on-change %s: Run = %d, %v; want %d", onChange, got, err, want)
		}
		if signal.Ignored(syscall.SIGHUP) {
			t.Errorf("--on-change %s: the agent no longer passes SIGHUP on", onChange)
		}
	}
}

// serveRender returns a client of a server whose document never changes.
func serveRender(t *testing.T, document string) *client.Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("wait") || r.Header.Get("Prefer") != "" {
			<-r.Context().Done()
		}
		w.Header().Set("Conclave-Revision", "1")
		w.Header().Set("ETag", `"1"`)
		io.WriteString(w, document)
	}))
	t.Cleanup(server.Close)
	c, err := client.New(client.Options{Endpoints: []string{server.URL}, HTTPClient: server.Client()})
	must(t, err)
	return c
}
