//go:build linux

package process

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestRecoveryAtTheStartIsFinishedHoweverOftenItIsKilled gives all nodes of a lost cluster the same recovery
// flags, as the operator does. The named member must recover, although it is killed repeatedly. Another member
// must refuse to start with its old disk, and members with empty disks must join.
func TestRecoveryAtTheStartIsFinishedHoweverOftenItIsKilled(t *testing.T) {
	tier.Long(t)
	c := startCluster(t, 3, append(tokenFile(t), "--snapshot-entries", "100")...)
	survivor, away := c.nodes[0], c.nodes[2]
	var newest uint64
	for range 250 { // Two snapshots and more.
		newest = c.put(survivor, "kept", "value")
	}
	c.awaitAgreement()
	before, err := survivor.status()
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		n.kill()
	}

	const id = "0123456789abcdef0123456789abcdef"
	for _, n := range c.nodes {
		n.args = append(n.args, "--initial-state", "existing", "--cluster-id", id,
			"--recover-from", before.ClusterID, "--recover-member", survivor.name)
	}
	kills := killInRecovery(t, survivor)
	if kills < 3 {
		t.Errorf("the recovery was killed %d times only", kills)
	}
	t.Logf("killed %d times", kills)
	survivor.awaitReady()
	after, err := survivor.status()
	if err != nil {
		t.Fatal(err)
	}
	if after.ClusterID != id || after.MemberID == before.MemberID ||
		len(after.Members) != 1 || after.LastTerm <= before.LastTerm {
		t.Fatalf("%+v was recovered as %+v", before, after)
	}
	if a := c.do(survivor, request{method: http.MethodGet, key: "kept"}); a.value != "value" || a.etag != newest {
		t.Errorf("the key is %v, its last write was %d", a, newest)
	}

	away.start()
	if err := away.wait(); err == nil ||
		!strings.Contains(away.logTail(), "was replaced by a recovery from "+survivor.name) {
		t.Errorf("a member of the lost cluster with its disk ended with %v, and said: %s", err, away.logTail())
	}
	survivor.stop()
	survivor.start() // The settings are still there, and nothing is left to do.
	survivor.awaitReady()
	if again, err := survivor.status(); err != nil || again.MemberID != after.MemberID {
		t.Errorf("started again it is %+v, %v; it was %+v", again, err, after)
	}
	growAgain(t, c, survivor, id)

	survivor.kill()
	survivor.wipe()
	survivor.start()
	if err := survivor.wait(); err == nil || !strings.Contains(survivor.logTail(), "nothing to recover") {
		t.Errorf("a survivor without its disk ended with %v, and said: %s", err, survivor.logTail())
	}
	survivor.args = append(survivor.args, "--recover-from", "", "--recover-member", "")
	survivor.start()
	awaitPendingAdd(t, survivor)
}

// killInRecovery restarts a node until it has recovered, and kills it a little later in the recovery each time.
// It returns the number of kills.
func killInRecovery(t *testing.T, n *node) (kills int) {
	t.Helper()
	for delay := time.Duration(0); ; delay += 2 * time.Millisecond {
		n.start()
		begun := time.Now()
		for {
			left, err := filepath.Glob(filepath.Join(n.dir, "recovery.*"))
			if err != nil {
				t.Fatal(err)
			}
			done, err := filepath.Glob(filepath.Join(n.dir, "before-recovery-*"))
			if err != nil {
				t.Fatal(err)
			}
			if len(left) > 0 {
				break
			}
			if _, err := os.Stat(filepath.Join(n.dir, "identity")); len(done) == 1 &&
				err == nil && !strings.HasSuffix(done[0], ".moving") {
				return kills
			}
			if time.Since(begun) > waitTimeout {
				t.Fatalf("no recovery began: %s", n.logTail())
			}
		}
		time.Sleep(delay)
		n.kill()
		kills++
	}
}
