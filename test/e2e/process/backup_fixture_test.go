//go:build linux

package process

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
)

// backupFixture holds a backup of format 1 and feature level 3. Every later
// version must restore it, so never regenerate it.
const backupFixture = "testdata/backups/"

func TestBackupOfFormat1RestoresUnderAnAccessFloor(t *testing.T) {
	runInParallel(t)
	for _, floor := range []struct {
		flag, mode string
		offline    bool
	}{{"open", "report", false}, {"enforced", "enforced", false}, {"enforced", "enforced", true}} {
		c := newRestoreCluster(t, 1, "--plaintext-tokens=allowed", "--initial-access-mode", floor.flag)
		n := c.nodes[0]
		if floor.offline {
			files, _ := filepath.Glob(backupFixture + "*/*.gz")
			restore := func() string {
				out, _ := exec.Command(nodeBinary(t), "restore", files[0], "--name", n.name,
					"--data-dir", n.dir, "--address", n.peer,
					"--cluster-id", restoredClusterID, "--initial-access-mode", floor.flag).CombinedOutput()
				return string(out)
			}
			if first, second := restore(), restore(); !strings.Contains(first, "later revocation") ||
				!strings.Contains(second, "already holds a store") {
				t.Fatalf("node restore said:\n%s\nand then:\n%s", first, second)
			}
		}
		c.start()
		if !floor.offline {
			bootstrapFromFixture(t, n)
		}
		c.awaitReady()
		n.expectLevel(feature.MinLevel)
		if a := c.localRead(n, "db/url"); succeeded(a) != (floor.mode == "report") {
			t.Errorf("%+v: an anonymous read got %v", floor, a)
		}
		for path, want := range map[string]string{
			"kv/e2e/db/url":            "postgres://new",
			"kv/e2e/db/url?revision=1": "postgres://old",
			"kv/e2e/gone?revision=3":   "\xff\x00",
			"history/e2e/db/url":       `"by":"admin"`,
			"schemas/e2e":              `"prefix":"n/"`,
			"settings/e2e":             "1048576",
			"access/e2e":               `"keys":["public/"]`,
			"access":                   fmt.Sprintf(`"minimumMode":%q`, floor.mode),
		} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.http+"/v1/"+path, nil)
			mustSucceed(t, err)
			r.Header.Set("Authorization", "Bearer "+adminToken)
			reply, err := c.http.Do(r)
			mustSucceed(t, err)
			body, _ := io.ReadAll(reply.Body)
			reply.Body.Close()
			if !strings.Contains(string(body), want) {
				t.Errorf("%+v: %s is %q, want %q", floor, path, body, want)
			}
		}
		n.kill()
	}
}

// bootstrapFromFixture restores the fixture to a waiting node. Unlike backupCLI, it builds no S3 server.
func bootstrapFromFixture(t *testing.T, n *node) {
	t.Helper()
	program := buildCLI(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "backup", "bootstrap", backupFixture)
	cmd.Env = []string{
		"CONCLAVE_ENDPOINT=http://" + n.http, "CONCLAVE_OPS=http://" + n.ops, "CONCLAVE_ADMIN_TOKEN=" + adminToken,
	}
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "later revocation") {
		t.Fatalf("conclave backup bootstrap: %v, want a warning about a later revocation:\n%s", err, out)
	}
}
