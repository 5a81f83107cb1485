package compat

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/tier"
)

func TestACopyStaysOutOfAClusterOfTheRelease(t *testing.T) {
	tier.Long(t)
	released, current, base := release.V010.Program(t, "node"), program(t, "node"), t.TempDir()
	// Each node has a peer port and an operations port.
	peers, ops := freeAddresses(t, portsPerNode), freeAddresses(t, portsPerNode)
	for slices.ContainsFunc(ops, func(a string) bool { return slices.Contains(peers, a) }) {
		ops = freeAddresses(t, portsPerNode)
	}
	start := func(i int, path, name, dir string) (stop func() (log string)) {
		cmd := exec.Command(path, "--name", name, "--data-dir", filepath.Join(base, dir),
			"--http", "127.0.0.1:0", "--ops", ops[i],
			"--peer", peers[i], "--address", peers[i], "--initial-peers", fmt.Sprintf("a=%s,b=%s", peers[0], peers[1]))
		var log strings.Builder
		cmd.Stderr = &log
		check(t, cmd.Start())
		stop = func() string {
			cmd.Process.Kill()
			cmd.Wait()
			return log.String()
		}
		t.Cleanup(func() { stop() })
		return stop
	}
	stop := start(0, released, "a", "a")
	start(1, released, "b", "b")
	awaitText(t, ops[0], "/quorumz", "ok\n")
	stop()
	check(t, os.CopyFS(filepath.Join(base, "copy"), os.DirFS(filepath.Join(base, "a"))))
	start(0, released, "a", "a")
	awaitText(t, ops[0], "/quorumz", "ok\n")

	stop = start(2, current, "a", "copy")
	awaitText(t, ops[2], "/readyz", "another process answers as this member at "+peers[0])
	time.Sleep(time.Second) // several election timeouts
	if log := stop(); strings.Contains(log, "peer connected") {
		t.Errorf("the copy connected to the original:\n%s", log)
	}
	awaitText(t, ops[0], "/quorumz", "ok\n")
}

// awaitText waits until the response to a GET contains want.
func awaitText(t *testing.T, address, path, want string) {
	t.Helper()
	var body []byte
	for deadline := time.Now().Add(timeout); !strings.Contains(string(body), want); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s%s answers %q, want %q", address, path, body, want)
		}
		if reply, err := httpClient.Get("http://" + address + path); err == nil {
			body, _ = io.ReadAll(reply.Body)
			reply.Body.Close()
		}
	}
}
