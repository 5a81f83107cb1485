//go:build linux

package process

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	compat "github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// insideWithReleased is insideOwnNetwork for a test that runs a program of the latest release. It builds the
// program first, because that may need the network.
func insideWithReleased(t *testing.T, name string) (program string, isInside bool) {
	t.Helper()
	program = compat.UpgradeBase().Program(t, name)
	return program, insideOwnNetwork(t)
}

// cutUnderLoad forms the cluster, cuts it, and requires that the stale member forwards a read.
// Then it heals the cut, and checks the clients' history.
func (p *partialPartition) cutUnderLoad(t *testing.T) {
	t.Helper()
	p.form()
	l := startLoad(t, p.cluster, time.Second)
	l.awaitWrites(20)
	p.cut()
	p.put(p.leader, "app/mode", "new")
	p.stale.awaitUnready()
	p.expectForwarded("a read", p.read(p.stale, "app/mode"), "new")
	l.awaitWrites(50)
	p.leader.expectProbePasses("/readyz")
	p.peer.expectProbePasses("/readyz")
	p.heal()
	p.awaitOwnRead(p.stale, "app/mode", "new")
	p.awaitReady()
	l.finish(t)
	p.expectSameStateHash()
}

func TestPartialPartitionWithReleasedPeers(t *testing.T) {
	tier.Long(t)
	released, isInside := insideWithReleased(t, "node")
	if !isInside {
		return
	}
	p := newPartialPartition(t, 3)
	p.leader.program, p.peer.program = released, released
	p.cutUnderLoad(t)
}

func TestPartialPartitionOfReleasedMember(t *testing.T) {
	tier.Long(t)
	released, isInside := insideWithReleased(t, "node")
	if !isInside {
		return
	}
	p := newPartialPartition(t, 3)
	p.stale.program = released
	p.cutUnderLoad(t)
}

func TestStaleMemberWithReleasedCommandLine(t *testing.T) {
	tier.Long(t)
	released, isInside := insideWithReleased(t, "conclave")
	if !isInside {
		return
	}
	p := newPartialPartition(t, 3)
	p.form()
	// The command line starts at the first endpoint.
	staleFirst := "--endpoint=http://" + p.stale.http + ",http://" + p.peer.http
	watch := &node{t: t, name: "watch", program: released, log: filepath.Join(t.TempDir(), "log")}
	watch.args = []string{"watch", namespace, "--count=1", staleFirst}
	watch.start()
	defer watch.discard()
	p.awaitWatches(p.stale, 1)

	p.cut()
	began := time.Now()
	want := fmt.Sprint(p.put(p.leader, "app/mode", "new"), " put app/mode")
	err := watch.wait()
	if got := watch.logTail(); err != nil || !strings.Contains(got, want) {
		t.Errorf("conclave watch: got %q and the error %v, want %q", got, err, want)
	}
	t.Logf("EVIDENCE stale member: a watch of the release had the change after %v", time.Since(began).Round(time.Millisecond))

	p.stale.awaitUnready()
	p.commandLine(released, staleFirst)("newer", "put", namespace, "app/mode", "-")
	atStale := p.commandLine(released)
	for _, args := range [][]string{{"get", namespace, "app/mode"}, {"render", namespace, "--prefix=app/"}} {
		if got := atStale("", args...); !strings.Contains(got, "newer") {
			t.Errorf("conclave %s: got %q, want the newer value", args, got)
		}
	}
}

// The agent knows only the stale member, so all its reads and reports must be forwarded.
func TestStaleMemberWithReleasedAgent(t *testing.T) {
	tier.Long(t)
	released, isInside := insideWithReleased(t, "conclave")
	if !isInside {
		return
	}
	p := newPartialPartition(t, 3)
	p.form()
	a := p.newAgent("--reader=sidecar", "--to=DIR/out", "--template=DIR/template")
	a.program = released
	a.args = slices.DeleteFunc(a.args, func(arg string) bool { return strings.HasPrefix(arg, "--endpoint=") })
	a.args = append(a.args, "--endpoint=http://"+p.stale.http)
	a.write("template", "{{.mode}}")
	a.start()
	a.awaitFile("out", "old")
	p.awaitWatches(p.stale, 1)

	p.cut()
	var delays []time.Duration
	for _, value := range []string{"new", "newer", "newest"} {
		began := time.Now()
		p.put(p.leader, "app/mode", value)
		a.awaitFile("out", value)
		delays = append(delays, time.Since(began).Round(time.Millisecond))
	}
	a.stop()
	p.leader.awaitReaders(`"name":"sidecar","state":"leaving"`)
	t.Logf("EVIDENCE stale member: an agent of the release had three changes after %v", delays)
}
