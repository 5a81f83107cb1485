//go:build linux

package process

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/s3"
)

const (
	backupBucket      = "s3://" + s3.Bucket + "/prod"
	restoredClusterID = "0123456789abcdef0123456789abcdef"
)

func cliBinary() (string, error) { return harness.Build("conclave") }

func mustSucceed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// backupCLI runs conclave against a cluster.
type backupCLI struct {
	t       testing.TB
	cluster *cluster
	// s3 may be nil if no command uses a bucket.
	s3   *s3.Server
	wrap []string
	// program, if not empty, runs instead of the default conclave program.
	program string
}

func newBackupCLI(c *cluster) backupCLI {
	return backupCLI{t: c.t, cluster: c, s3: s3.Start(c.t, s3.Options{})}
}

func (b backupCLI) on(nodes ...*node) backupCLI {
	b.cluster = subCluster(b.cluster, nodes)
	return b
}

func (b backupCLI) command(args ...string) *exec.Cmd {
	program, err := cliBinary()
	mustSucceed(b.t, err)
	var ops []string
	for _, n := range b.cluster.nodes {
		ops = append(ops, "http://"+n.ops)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*waitTimeout)
	b.t.Cleanup(cancel)
	line := slices.Concat(b.wrap, []string{cmp.Or(b.program, program)}, args)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Env = []string{
		"CONCLAVE_ENDPOINT=http://" + b.cluster.nodes[0].http, "CONCLAVE_OPS=" + strings.Join(ops, ","),
		"CONCLAVE_ADMIN_TOKEN=" + adminToken,
	}
	if b.s3 != nil {
		cmd.Env = append(cmd.Env,
			"CONCLAVE_S3_ENDPOINT="+b.s3.Endpoint, "AWS_ACCESS_KEY_ID="+s3.AccessKey, "AWS_SECRET_ACCESS_KEY="+s3.SecretKey)
	}
	return cmd
}

// expect requires an exit status and a part of the output, and returns the output.
func (b backupCLI) expect(status int, text string, args ...string) string {
	b.t.Helper()
	cmd := b.command(args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), text) {
		b.t.Fatalf("conclave %v: %v, want status %d and %q:\n%s", args, err, status, text, out[max(0, len(out)-2000):])
	}
	return string(out)
}

// save saves a backup and returns the result as the operator reads it.
func (b backupCLI) save(args ...string) (result admin.BackupResult) {
	b.t.Helper()
	file := filepath.Join(b.t.TempDir(), "result")
	b.expect(0, "saved", append([]string{"backup", "save", "--result-file", file}, args...)...)
	text, err := os.ReadFile(file)
	mustSucceed(b.t, err)
	mustSucceed(b.t, json.Unmarshal(text, &result))
	return result
}

// bootstrap restores a backup to the first of the waiting nodes, and adds the others.
func (b backupCLI) bootstrap(to *cluster, args ...string) {
	b.t.Helper()
	b.on(to.nodes[0]).expect(0, "restored", append([]string{"backup", "bootstrap"}, args...)...)
	to.nodes[0].awaitReady()
	for _, n := range to.nodes[1:] {
		b.on(to.nodes...).expect(0, "", "members", "add", "--node", "http://"+n.ops, "--promote", "--timeout", "3m")
	}
	to.awaitReady()
}

// newRestoreCluster configures a cluster whose first node waits for a backup. It starts no node.
func newRestoreCluster(t testing.TB, size int, flags ...string) *cluster {
	waiting := []string{"--initial-state", "existing", "--cluster-id", restoredClusterID, "--restore-member", "a"}
	return newCluster(t, size, slices.Concat(tokenFile(t), waiting, flags)...)
}

// requireAwaitingRestore requires that the first node is empty and serves nothing.
func (c *cluster) requireAwaitingRestore() {
	c.t.Helper()
	var status *admin.Status
	await(c.t, "the node answers", func() (err error) { status, err = c.nodes[0].status(); return err })
	if status.State != admin.StateAwaitingRestore || status.Ready {
		c.t.Fatalf("the node is %s, ready: %t", status.State, status.Ready)
	}
	for _, a := range []apiResponse{
		c.localRead(c.nodes[0], "k"), c.do(c.nodes[0], request{method: http.MethodPut, key: "k", timeout: waitTimeout}),
	} {
		if a.status != http.StatusServiceUnavailable {
			c.t.Fatalf("a waiting node answered %v", a)
		}
	}
}

// openBackup starts a backup stream that has no client timeout.
func (c *cluster) openBackup(n *node) (stream io.ReadCloser) {
	client := n.admin()
	client.HTTPClient = c.http
	await(c.t, "a backup starts", func() (err error) { stream, err = client.Backup(c.t.Context(), false); return err })
	c.t.Cleanup(func() { stream.Close() })
	return stream
}

func backupTestFile(t testing.TB, content string) string {
	name := filepath.Join(t.TempDir(), "file")
	mustSucceed(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}
