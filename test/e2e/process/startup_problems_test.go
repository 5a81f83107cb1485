//go:build linux

package process

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestSoleMemberWithCorruptFiles(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	empty := func(path string) error { return os.Truncate(path, 0) }
	for name, test := range map[string]struct {
		file     string
		corrupt  func(path string) error
		snapshot bool
		want     string
		recovers bool
	}{
		"empty counter":        {"starts", empty, false, "`node recover` says", true},
		"missing counter":      {"starts", os.Remove, false, "`node recover` says", true},
		"empty watermark":      {"watermark", empty, false, "otherwise restore a backup", false},
		"empty identity":       {"identity", empty, false, "otherwise restore a backup", false},
		"log":                  {"log", os.RemoveAll, false, "no leader will come", false},
		"log after a snapshot": {"log", os.RemoveAll, true, "names no other voter", true},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 1, tokenFile(t)...)
			n := c.nodes[0]
			c.setKey("k", "saved")
			if test.snapshot {
				wantCommandOutput(t, c.nodes, true, "", "members", "snapshot")
			}
			c.setKey("later", "1")
			n.stop()
			mustSucceed(t, test.corrupt(filepath.Join(n.dir, test.file)))
			n.start()
			n.awaitLogged(test.want)
			if test.file == "log" {
				await(t, "/readyz names the remedy", func() error {
					if _, got := n.health("/readyz"); !strings.Contains(got, test.want) {
						return fmt.Errorf("got %q, want %q", got, test.want)
					}
					return nil
				})
				n.stop()
			}
			n.wait()
			if test.recovers {
				recoverAndStart(t, n)
				wantCommandOutput(t, c.nodes, true, "saved", "get", namespace, "k")
			}
		})
	}
}

func TestNewClusterOnSmallVolumes(t *testing.T) {
	tier.Long(t)
	for _, size := range []int{1, 3} {
		c := newCluster(t, size)
		for _, n := range c.nodes {
			mustSucceed(t, os.Mkdir(n.dir, 0o700))
			if err := syscall.Mount("none", n.dir, "tmpfs", 0, "size=200m"); err != nil {
				tier.Missing(t, "mounting a tmpfs needs root: %v", err)
			}
			t.Cleanup(func() { syscall.Unmount(n.dir, syscall.MNT_DETACH) })
		}
		c.start()
		for _, n := range c.nodes {
			n.awaitLogged("below the reserve")
			await(t, "a write names the full disk", func() error {
				got := c.call(n, apiCall{line: "PUT /v1/kv/" + namespace + "/k", body: "1"})
				if got.status != http.StatusInsufficientStorage {
					return fmt.Errorf("%d members: got %v, want 507", size, got)
				}
				return nil
			})
		}
	}
}
