package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A fork backup may hold the only copy of some writes, and stays on a member's volume across upgrades.
func TestReleasedForkBackupsRestoreWhole(t *testing.T) {
	eachFixture(t, "forks", tier.CI, func(t *testing.T, dir string) {
		recordFork(t, filepath.Join(dir, "plain"))
		writeKeyFile(t, filepath.Join(dir, "encrypted"))
		recordFork(t, filepath.Join(dir, "encrypted"))
	}, func(t *testing.T, dir string) {
		for _, name := range []string{"plain", "encrypted"} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				expectForkBackup(t, filepath.Join(dir, name))
			})
		}
	})
}

// expectForkBackup exports and restores the fork backup in dir. It then checks that a node lists the file, and
// that a purge keeps it and names it.
func expectForkBackup(t *testing.T, dir string) {
	files, err := filepath.Glob(filepath.Join(dir, "*.fork"))
	if err != nil || len(files) != 1 {
		t.Fatalf("the fixture has the fork backups %q, want one: %v", files, err)
	}
	var log strings.Builder
	args := append([]string{"fork-backup", files[0]}, keyFlags(dir)...)
	export := exec.CommandContext(t.Context(), program(t, "node"), args...)
	export.Stderr = &log
	exported, err := export.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", export, err, &log)
	}
	backup := filepath.Join(t.TempDir(), "fork.backup")
	writeFile(t, backup, string(exported))
	restoreBackup(t, backup).expectRecordedReads(dir, len(forkReads))

	n := openStore(t, dir)
	onVolume := filepath.Join(n.Dir, filepath.Base(files[0]))
	check(t, os.Rename(files[0], onVolume))
	if got := n.awaitForkBackups(1); got[0] != onVolume {
		t.Errorf("the status names the fork backup %s, want %s", got[0], onVolume)
	}
	n.expect(201, request{"PUT", "/v1/kv/pay/db", nil, `"leaked"`})
	n.expect(200, request{"POST", "/v1/purge/pay", asAdmin, ""})
	n.awaitPurgeStatus("pay", filepath.Base(onVolume))
	n.awaitForkBackups(1)
	check(t, exec.CommandContext(t.Context(), program(t, "node"), "fork-backup", onVolume, "--delete").Run())
	n.awaitPurgeStatus("pay", "complete:true")
}

// awaitPurgeStatus waits until the status of a namespace's purge, as fmt prints it, contains a text.
func (n *node) awaitPurgeStatus(namespace, text string) {
	n.t.Helper()
	for deadline := time.Now().Add(timeout); ; time.Sleep(20 * time.Millisecond) {
		status := fmt.Sprint(n.expect(200, request{"GET", "/v1/purge/" + namespace, asAdmin, ""}).Document)
		if strings.Contains(status, text) {
			return
		}
		if time.Now().After(deadline) {
			n.t.Fatalf("the purge's status is %s after %v, want %q in it", status, timeout, text)
		}
	}
}

// forkReads show the writes from before and after the fork.
var forkReads = gets("/v1/kv/pay/db", "/v1/kv/pay/only-here", "/v1/history/pay/db")

// recordFork restores two of three members from older copies, so that the third is forked. It saves the third
// member's fork backup in dir, with that member's answers from before the restore.
func recordFork(t *testing.T, dir string) {
	// The long timeouts keep a busy machine from starting an election, which the forked member could win.
	flags := append(keyFlags(dir), "--cluster-id", strings.Repeat("f0", 16),
		"--election-timeout-min", "2s", "--election-timeout-max", "4s")
	nodes := newNodes(t, program(t, "node"), 3, flags...)
	restored, forked := nodes[:2], nodes[2]
	startAll(nodes...)
	nodes[0].expect(201, request{"PUT", "/v1/kv/pay/db", nil, `"shared"`})
	stopAll(nodes)
	for _, n := range restored {
		check(t, os.CopyFS(n.Dir+".old", os.DirFS(n.Dir)))
	}

	startAll(nodes...)
	forked.expect(200, request{"PUT", "/v1/kv/pay/db", nil, `"lost"`})
	forked.expect(201, request{"PUT", "/v1/kv/pay/only-here", nil, `"lost"`})
	forked.recordReads(dir, forkReads)
	stopAll(nodes)
	for _, n := range restored {
		check(t, os.RemoveAll(n.Dir))
		check(t, os.Rename(n.Dir+".old", n.Dir))
	}

	startAll(restored...)
	nodes[0].expect(200, request{"PUT", "/v1/kv/pay/db", nil, `"after the restore"`})
	startAll(forked)
	file := forked.awaitForkBackups(1)[0]
	writeFile(t, filepath.Join(dir, filepath.Base(file)), readFile(t, file))
	stopAll(nodes)
}

// startAll starts members, and waits until they are ready.
func startAll(nodes ...*node) {
	for _, n := range nodes {
		n.Start()
	}
	for _, n := range nodes {
		n.AwaitReady(n.t, n.Ops)
	}
}

func stopAll(nodes []*node) {
	for _, n := range nodes {
		n.stop(syscall.SIGTERM)
	}
}

// awaitForkBackups waits until the node's status lists count fork backups, and returns their paths.
func (n *node) awaitForkBackups(count int) []string {
	n.t.Helper()
	for deadline := time.Now().Add(timeout); ; time.Sleep(20 * time.Millisecond) {
		status, err := n.admin().Status(n.t.Context())
		check(n.t, err)
		if len(status.ForkBackups) == count {
			return status.ForkBackups
		}
		if time.Now().After(deadline) {
			n.t.Fatalf("the node has the fork backups %q after %v, want %d", status.ForkBackups, timeout, count)
		}
	}
}
