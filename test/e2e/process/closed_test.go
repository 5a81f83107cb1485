//go:build linux

package process

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	compat "github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The nodes of these tests listen beyond loopback, in their own network, and have no TLS.

// startReleasedOpen lets the latest release form an open cluster. Later starts lack the flags for that, as those of a
// cluster do that was formed while open was the default.
func (c *cluster) startReleasedOpen(t *testing.T) {
	t.Helper()
	flags := []string{"--insecure", "--initial-access-mode=open"}
	for _, n := range c.nodes {
		n.args = append(n.args, flags...)
	}
	c.startReleasedAt(t, compat.UpgradeBase().Level)
	for _, n := range c.nodes {
		n.args = slices.DeleteFunc(n.args, func(arg string) bool { return slices.Contains(flags, arg) })
	}
}

// expectOpen requires that every member serves a client without credentials.
func (c *cluster) expectOpen() {
	c.t.Helper()
	for _, n := range c.nodes {
		c.awaitPut(n, "open", n.name)
		if got := c.doWithRetries(n, request{method: http.MethodGet, key: "kept"}); got.value != "value" {
			c.t.Errorf("a read at node %s = %v, want the stored value", n.name, got)
		}
	}
}

func TestOpenClusterWithoutTLSUpgradesAndGoesBack(t *testing.T) {
	tier.CI(t)
	if _, isInside := insideWithReleased(t, "node"); !isInside {
		return
	}
	c := newExposedCluster(t, newNetwork(t, 3), tokenFile(t)...)
	c.startReleasedOpen(t)
	c.upgradeAndDowngrade(t, compat.UpgradeBase())
	c.expectOpen()
}

func TestOpenClusterWithoutTLSGrowsAndReplacesDisks(t *testing.T) {
	tier.CI(t)
	if _, isInside := insideWithReleased(t, "node"); !isInside {
		return
	}
	all := newExposedCluster(t, newNetwork(t, 4), tokenFile(t)...)
	c, extra := subCluster(all, all.nodes[:3]), all.nodes[3]
	var peers []string
	for _, n := range c.nodes {
		peers = append(peers, n.name+"="+n.peer)
	}
	for _, n := range c.nodes {
		n.setFlag("--initial-peers", strings.Join(peers, ","))
	}
	c.startReleasedOpen(t)
	for _, n := range c.nodes {
		n.restartAs(nodeBinary(t))
	}
	backupCLI{t: t, cluster: c}.expect(0, "listens beyond loopback without TLS", "status")

	c.replaceDisk(c.nodes[2])
	extra.dropFlag("--initial-peers")
	extra.joinAsExisting(c)
	backupCLI{t: t, cluster: c}.add(extra)
	all.expectOpen()
}

func TestRestoreOfOpenStoreStaysOpen(t *testing.T) {
	tier.CI(t)
	if _, isInside := insideWithReleased(t, "node"); !isInside {
		return
	}
	network := newNetwork(t, 1)
	saved, folder := newExposedCluster(t, network, tokenFile(t)...), t.TempDir()+"/"
	saved.startReleasedOpen(t)
	backupCLI{t: t, cluster: saved}.expect(0, "saved", "backup", "save", folder)
	saved.nodes[0].stop()

	online := newExposedCluster(t, network, append(tokenFile(t),
		"--initial-state", "existing", "--cluster-id", restoredClusterID, "--restore-member", "a")...)
	online.start()
	online.requireAwaitingRestore()
	backupCLI{t: t, cluster: online}.bootstrap(online, folder)
	online.expectOpen()

	offline := newExposedCluster(t, network)
	n := offline.nodes[0]
	files, err := filepath.Glob(folder + "*/*.gz")
	if len(files) != 1 {
		t.Fatalf("the folder has the backups %q (error %v), want one", files, err)
	}
	run(t, nodeBinary(t), "restore", files[0], "--name", n.name, "--data-dir", n.dir, "--address", n.peer)
	offline.start()
	offline.awaitReady()
	offline.expectOpen()
}

func TestNewExposedClusterIsClosedUntilAdminWritesRule(t *testing.T) {
	tier.CI(t)
	if !insideOwnNetwork(t) {
		return
	}
	token := tokenFile(t)
	c := newExposedCluster(t, newNetwork(t, 3), token...)
	first := c.nodes[0]
	first.start()
	if err := first.wait(); err == nil || !strings.Contains(first.logTail(), "--insecure") {
		t.Fatalf("a start without TLS ended with %v, want a refusal that names --insecure", err)
	}
	for _, n := range c.nodes {
		n.args = append(n.args, "--insecure")
	}
	c.start()
	c.awaitReady()
	conclave := c.commandLine(buildCLI(t), token...)
	conclave("", "put", namespace, "kept", "--value", "value")
	for _, method := range []string{http.MethodGet, http.MethodPut} {
		if got := c.doWithRetries(first, request{method: method, key: "kept"}); got.status != http.StatusUnauthorized {
			t.Errorf("%s without credentials = %v, want 401", method, got)
		}
	}
	conclave(`{"rules": [{"who": ["anonymous"], "may": ["read", "write"], "keys": [""]}]}`, "access", "set", namespace, "-")
	c.expectOpen()
}
