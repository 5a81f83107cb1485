package compat

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/tier"
)

func TestACopyStaysOutOfAClusterOfTheRelease(t *testing.T) {
	tier.Long(t)
	members := harness.NewNodes(t, release.V010.Program(t, "node"), 2)
	for _, n := range members {
		n.Flags = []string{"--address", n.Peer}
		n.Start()
	}
	original := members[0]
	awaitText(t, original.Ops, "/quorumz", "ok\n")

	// The copy has the original's name, peers and data, but its own addresses.
	copied := harness.NewNodes(t, program(t, "node"), 1)[0]
	copied.InitialPeers = original.InitialPeers
	original.Kill()
	check(t, os.CopyFS(copied.Dir, os.DirFS(original.Dir)))
	original.Start()
	awaitText(t, original.Ops, "/quorumz", "ok\n")

	copied.Start("--address", copied.Peer)
	awaitText(t, copied.Ops, "/readyz", "another process answers as this member at "+original.Peer)
	time.Sleep(time.Second) // several election timeouts
	copied.Kill()
	if log := copied.Output(); strings.Contains(log, "peer connected") {
		t.Errorf("the copy connected to the original:\n%s", log)
	}
	awaitText(t, original.Ops, "/quorumz", "ok\n")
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
