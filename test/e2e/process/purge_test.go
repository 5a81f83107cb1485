//go:build linux

package process

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// filesHolding returns the files under the nodes' data directories that hold a text.
func filesHolding(t testing.TB, text string, nodes ...*node) (paths []string) {
	t.Helper()
	for _, n := range nodes {
		mustSucceed(t, filepath.WalkDir(n.dir, func(path string, e fs.DirEntry, err error) error {
			var data []byte
			if err == nil && !e.IsDir() {
				data, err = os.ReadFile(path)
			}
			if bytes.Contains(data, []byte(text)) {
				paths = append(paths, path)
			}
			if os.IsNotExist(err) { // The node runs.
				return nil
			}
			return err
		}))
	}
	return paths
}

func backupHolds(c *cluster, n *node, text string) bool {
	c.t.Helper()
	stream := c.openBackup(n)
	defer stream.Close()
	data, err := io.ReadAll(stream)
	mustSucceed(c.t, err)
	return bytes.Contains(data, []byte(text))
}

// leak writes a marker into the namespace pay in every way, and then replaces it. It
// returns the first revision with the marker.
func leak(c *cluster, marker string) uint64 {
	c.t.Helper()
	first := c.callAsAdmin("PUT /v1/kv/pay/db", `"`+marker+`"`).revision
	c.callAsAdmin("PUT /v1/releases/pay/leaky", "{}")
	txn := fmt.Sprintf(`{"namespace":"pay","then":[{"op":"put","key":"%s","text":"%[1]s"},{"op":"get","key":"db"}]}`, marker)
	c.awaitCall(apiCall{adminToken, "POST /v1/txn", txn, map[string]string{"Idempotency-Key": "leak"}})
	c.callAsAdmin("PUT /v1/kv/pay/large", `"`+strings.Repeat(marker, 20_000)+`"`)
	c.callAsAdmin("PUT /v1/schemas/pay/checked/", `{"const":"`+marker+`"}`)
	c.callAsAdmin("DELETE /v1/schemas/pay/checked/", "")
	c.callAsAdmin("POST /v1/rollback/pay", fmt.Sprintf(`{"to":%d,"reason":"it was %s"}`, first, marker))
	c.callAsAdmin("PUT /v1/kv/pay/db", `"rotated"`)
	return first
}

// requireMarker shows that the searches find a marker in logs, snapshots and backups.
func requireMarker(t *testing.T, cli backupCLI, marker string) {
	t.Helper()
	c := cli.cluster
	for _, n := range c.nodes {
		cli.on(n).expect(0, "", "members", "snapshot")
		found := filesHolding(t, marker, n)
		if !*encrypted &&
			(len(found) < 2 || !slices.ContainsFunc(found, func(path string) bool { return strings.HasSuffix(path, ".snap") })) {
			t.Fatalf("before the purge, the search finds the marker only in %v", found)
		}
	}
	if !backupHolds(c, c.nodes[0], marker) {
		t.Fatal("the search doesn't find the marker in a backup before the purge")
	}
}

func TestAPurgedValueIsInNoFileAndNoLaterBackup(t *testing.T) {
	tier.Long(t)
	const marker = "marker-7f3a9c51e0"
	c := startCluster(t, 3, tokenFile(t)...)
	cli, down := newPurgeCLI(c), c.nodes[2]
	cli.expect(1, "never purged", "purge", "pay", "--admin", "--status")
	l := startLoad(t, c, requestTimeout)
	kept := c.callAsAdmin("PUT /v1/kv/shop/db", `"old"`).revision
	c.callAsAdmin("PUT /v1/kv/shop/db", `"new"`)
	at := fmt.Sprint("?revision=", leak(c, marker))
	reads := []string{"GET /v1/render/pay" + at, "GET /v1/kv/pay/db" + at, "GET /v1/history/pay/db"}
	expectReads := func(leaked bool) {
		t.Helper()
		for _, n := range c.nodes {
			for _, line := range reads {
				if a := c.call(n, apiCall{token: adminToken, line: line}); a.status == 0 ||
					strings.Contains(a.value, marker) != leaked {
					t.Fatalf("%s at node %s: %v", line, n.name, a)
				}
			}
		}
	}
	expectReads(true)
	requireMarker(t, cli, marker)

	cli.expect(1, "release delete pay leaky", "purge", "pay", "--admin", "--key", "db", "--yes")
	cli.expect(0, "", "release", "delete", "pay", "leaky")
	down.kill()
	c.awaitLeader(c.without(down.name))
	c.awaitPut(c.nodes[0], "before-the-purge", "1")
	cli.expect(1, "c is down or unreachable", "purge", "pay", "--admin", "--key", "db", "--yes")
	if found := filesHolding(t, marker, c.without(down.name)...); len(found) > 0 {
		t.Errorf("the marker is in %v", found)
	}
	aside := filepath.Join(down.dir, "log.damaged-1")
	mustSucceed(t, os.Mkdir(aside, 0o700))
	down.start()
	down.awaitReady()
	cli.expect(1, "c keeps earlier logs or fork backups: delete log.damaged-1", "purge", "pay", "--admin", "--status")
	mustSucceed(t, os.Remove(aside))
	cli.expect(0, "rewritten", "purge", "pay", "--admin", "--status")
	expectReads(false)
	for _, n := range c.nodes {
		if found := filesHolding(t, marker, n); len(found) > 0 || backupHolds(c, n, marker) {
			t.Errorf("the marker is in the backup of node %s, or in %v", n.name, found)
		}
	}

	l.awaitWrites(20)
	each(c.nodes, (*node).stop)
	if logs := c.logs(); !strings.Contains(logs, `"method":"purge"`) {
		t.Error("the audit log lacks the purge")
	}
	rewrites := strings.Count(c.logs(), "rewriting the disk after a purge")
	c.start()
	c.awaitReady()
	cli.expect(0, "rewritten", "purge", "pay", "--admin", "--status")
	cli.expect(0, "rotated", "get", "pay", "db")
	cli.expect(0, "old", "get", "shop", "db", "--revision", fmt.Sprint(kept))
	l.awaitWrites(20)
	l.finish(t)
	if found := filesHolding(t, marker, c.nodes...); len(found) > 0 || rewrites < 3 ||
		strings.Count(c.logs(), "rewriting the disk after a purge") != rewrites {
		t.Errorf("after %d rewrites and a restart, the marker is in %v, or a member rewrote its disk again", rewrites, found)
	}
	t.Logf("EVIDENCE purge with a member down: the marker is in no file and no later backup of 3 members; %s",
		l.recorder.summary())
}

func TestKilledAtEachStepOfAPurgeLosesNothing(t *testing.T) {
	tier.Release(t)
	c := newCluster(t, 3, tokenFile(t)...)
	for _, n := range c.nodes {
		n.program, n.env = overlayBinary(t, killPointNode), []string{pointEnv + "=" + n.pointFile()}
	}
	c.start()
	c.awaitReady()
	cli, l, kills := newPurgeCLI(c), startLoad(t, c, requestTimeout), 0
	for i, p := range allKillPoints {
		if !p.rotating || strings.HasPrefix(p.name, "watermark") { // Only a new key changes the watermark.
			continue
		}
		l.keyGeneration.Add(1)
		l.awaitWrites(5)
		victim, marker := c.nodes[kills%3], fmt.Sprint("marker-7f3a9c51e0-", kills)
		kills++
		c.callAsAdmin("PUT /v1/kv/pay/db", `"`+marker+`"`)
		c.callAsAdmin("PUT /v1/kv/pay/db", `"rotated"`)
		victim.armKillPoint(i, 0)
		c.callAsAdmin("POST /v1/purge/pay", "")
		victim.awaitDeath(p.name)
		victim.disarmKillPoint()
		victim.start()
		c.awaitReady()
		cli.expect(0, "rewritten", "purge", "pay", "--admin", "--status")
		if found := filesHolding(t, marker, c.nodes...); len(found) > 0 {
			t.Errorf("after a kill at %q, the marker is in %v", p.name, found)
		}
	}
	l.awaitWrites(20)
	l.finish(t)
	t.Logf("EVIDENCE kill -9 at each step of a purge's rewrite: %d kills; %s", kills, l.recorder.summary())
}
