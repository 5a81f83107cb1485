//go:build unix

package agent

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

// listenAsSystemd returns a function that counts the messages since its last call.
func listenAsSystemd(t *testing.T) func() int {
	dir, err := os.MkdirTemp("", "ready") // The path of a socket must be short.
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	address := &net.UnixAddr{Name: filepath.Join(dir, "socket"), Net: "unixgram"}
	socket, err := net.ListenUnixgram("unixgram", address)
	must(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	t.Setenv("NOTIFY_SOCKET", address.Name)
	return func() (count int) {
		_, err := socket.WriteToUnix([]byte("end"), address)
		must(t, err)
		for message := make([]byte, 64); ; count++ {
			size, err := socket.Read(message)
			must(t, err)
			if string(message[:size]) != "READY=1" {
				return count
			}
		}
	}
}

func TestAnAgentIsReadyOnceItsOwnProgramIsHealthy(t *testing.T) {
	told := listenAsSystemd(t)
	expect := func(a *Agent, when string, status, messages int) {
		t.Helper()
		a.announceReady()
		reply := httptest.NewRecorder()
		a.status.handleStatus(reply, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/readyz", nil))
		if got := told(); reply.Code != status || got != messages {
			t.Errorf("%s: /readyz gives %d, and systemd got %d messages; want %d and %d",
				when, reply.Code, got, status, messages)
		}
	}
	start := func(o Options) *Agent {
		o.To, o.ProbeInterval = filepath.Join(t.TempDir(), "out"), 1
		a, err := build(o)
		must(t, err)
		must(t, offer(t, a, `{"a":1}`))
		a.resetHealth()
		return a
	}

	a := start(Options{Program: []string{"true"}, Probe: "http://127.0.0.1:1/"})
	expect(a, "before the first probe", 503, 0)
	a.finishProbe(errors.New("refused"))
	expect(a, "after a failed probe", 503, 0)
	a.finishProbe(nil)
	expect(a, "after a passed probe", 200, 1)
	must(t, offer(t, a, `{"a":2}`))
	expect(a, "after a change", 200, 0)

	a = start(Options{Program: []string{"true"}})
	expect(a, "in the program's first second", 503, 0)
	a.startProbe(t.Context())
	expect(a, "after that second", 200, 1)

	a = start(Options{Probe: "http://127.0.0.1:1/"})
	expect(a, "beside a program that waits for the file", 200, 1)
}
