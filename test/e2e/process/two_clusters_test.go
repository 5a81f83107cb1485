//go:build linux

package process

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// recoverAndStart makes a stopped node a cluster of its own.
func recoverAndStart(t *testing.T, n *node) {
	t.Helper()
	out, err := recoverNode(t, n, "--cluster-id", strings.Repeat("5", 32), "--confirm", n.dir, "--accept-data-loss")
	if err != nil {
		t.Fatalf("node recover: %v\n%s", err, out)
	}
	n.start()
	n.awaitReady()
}

// wantCommandOutput runs conclave as the admin of some nodes, and checks its success and output.
func wantCommandOutput(t *testing.T, nodes []*node, succeeds bool, want string, args ...string) {
	t.Helper()
	mustSucceed(t, checkOutput(t, nodes, succeeds, want, args...))
}

// awaitOutput is wantCommandOutput with retries. A command compares only the nodes that respond quickly.
func awaitOutput(t *testing.T, nodes []*node, succeeds bool, want string, args ...string) {
	t.Helper()
	await(t, want, func() error { return checkOutput(t, nodes, succeeds, want, args...) })
}

func checkOutput(t *testing.T, nodes []*node, succeeds bool, want string, args ...string) error {
	var endpoints, ops []string
	for _, n := range nodes {
		endpoints = append(endpoints, "http://"+n.http)
		ops = append(ops, "http://"+n.ops)
	}
	run := startCommand(t, []string{
		"CONCLAVE_ENDPOINT=" + strings.Join(endpoints, ","), "CONCLAVE_OPS=" + strings.Join(ops, ","),
		"CONCLAVE_ADMIN_TOKEN=" + adminToken,
	}, args...)
	err := run.wait()
	if got := run.logSince(0); (err == nil) != succeeds || !strings.Contains(got, want) {
		return fmt.Errorf("conclave %v = %q, %v, want %q and success %t", args, got, err, want, succeeds)
	}
	return nil
}

func TestClientsAvoidAbandonedCluster(t *testing.T) {
	tier.Long(t)
	c := startCluster(t, 3, tokenFile(t)...)
	survivor, abandoned := c.nodes[0], c.nodes[1]
	c.awaitPut(survivor, "app/k", "old")
	survivor.stop()
	recoverAndStart(t, survivor)
	c.awaitPut(abandoned, "app/k", "abandoned")
	awaitOutput(t, c.nodes, true, "only one cluster in --endpoint", "status")
	awaitOutput(t, c.nodes, false, "only one cluster in --ops", "members", "remove", "nobody", "--yes")
	await(t, "a restarted agent compares its copy", func() error {
		agent := []string{"agent", namespace, "--once", "--to", t.TempDir() + "/out", "--copy", t.TempDir()}
		wantCommandOutput(t, c.nodes[:1], true, "", agent...)
		return checkOutput(t, c.nodes[1:], true, "is from cluster 5555", agent...)
	})

	endpoints := []string{"http://" + survivor.http, "http://" + abandoned.http}
	store, err := client.New(client.Options{Endpoints: endpoints, Attempts: 4})
	mustSucceed(t, err)
	defer store.Close()
	_, err = store.Get(t.Context(), namespace, "app/k", client.ReadOptions{})
	mustSucceed(t, err)
	survivor.stop()
	if _, err := store.Put(t.Context(), namespace, "lost", nil, client.PutOptions{}); err == nil {
		t.Error("Put succeeded, want an error")
	}
	if got := c.call(abandoned, apiCall{line: "GET /v1/kv/" + namespace + "/lost"}); got.status != http.StatusNotFound {
		t.Errorf("the write at the abandoned cluster: got %v, want 404", got)
	}
	if got, err := store.Get(t.Context(), namespace, "app/k", client.ReadOptions{}); err == nil {
		t.Errorf("Get = %q, want an error", got.Value)
	}
}

func TestCommandsWithEqualClusterIDs(t *testing.T) {
	tier.Long(t)
	prod, staging := startCluster(t, 1, tokenFile(t)...), startCluster(t, 1, tokenFile(t)...)
	staging.setKey("k", "staging")
	dir := t.TempDir()
	const warning = "share no member"
	awaitOutput(t, []*node{prod.nodes[0], staging.nodes[0]}, true, warning, "status")
	wantCommandOutput(t, staging.nodes, true, "saved", "backup", "save", dir)
	wantCommandOutput(t, prod.nodes, true, warning, "backup", "restore", dir, namespace, "--yes")
	wantCommandOutput(t, prod.nodes, true, warning, "backup", "save", dir)
	wantCommandOutput(t, prod.nodes, false, "--name", "backup", "restore", dir, namespace, "--yes")
}

func TestWipedInitialMemberStops(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c := newCluster(t, 3, append(tokenFile(t), "--cluster-id", rotationClusterID)...)
	founder := c.nodes[0]
	founder.setFlag("--initial-peers", "a="+founder.peer)
	founder.start()
	c.awaitPut(founder, "k", "prod")
	join := func(n *node) {
		n.args = append(n.args, "--initial-state=existing")
		n.start()
		wantCommandOutput(t, c.nodes, true, "", "members", "add", "--node", "http://"+n.ops, "--promote")
	}
	join(c.nodes[1])
	join(c.nodes[2])
	founder.stop()
	founder.wipe()
	for _, want := range []string{"expects member", "node: cluster " + rotationClusterID + " already exists"} {
		founder.start()
		if err := founder.wait(); err == nil || !strings.Contains(founder.logSince(0), want) {
			t.Fatalf("the founder ended with %v, want a failure with %q", err, want)
		}
	}
	founder.wipe()
	wantCommandOutput(t, c.nodes, true, "", "members", "remove", "a", "--yes")
	join(founder)
	wantCommandOutput(t, c.nodes[:1], true, "prod", "get", namespace, "k")
}
