//go:build linux

package process

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// withBackupHeader edits a backup's header and corrects the header's checksum.
func withBackupHeader(plain []byte, edit func(header []byte)) []byte {
	file := bytes.Clone(plain)
	end := 12 + binary.BigEndian.Uint16(file[10:])
	edit(file[:end])
	binary.BigEndian.PutUint32(file[end:], crc32.ChecksumIEEE(file[:end]))
	return file
}

// withNextFeatureLevel makes a new cluster's backup claim a feature level that this build doesn't know.
func withNextFeatureLevel(plain []byte) []byte {
	current := fmt.Appendf(nil, `"featureLevel":%d`, config.FeatureLevel)
	next := fmt.Appendf(nil, `"featureLevel":%d`, config.FeatureLevel+1)
	growth := uint16(len(next) - len(current))
	file := bytes.Replace(plain, current, next, 1)
	binary.BigEndian.PutUint16(file[10:], binary.BigEndian.Uint16(file[10:])+growth)
	return withBackupHeader(file, func([]byte) {})
}

func withFlippedBit(file []byte, at int) []byte {
	file = bytes.Clone(file)
	file[at] ^= 1
	return file
}

func TestBackupFaultsNeverMakeAnEmptyOrPartialCluster(t *testing.T) {
	tier.CI(t)
	runInParallel(t)
	c := startCluster(t, 1, tokenFile(t)...)
	cli := newBackupCLI(c)
	stored := &dataset{cluster: c, size: 1 << 20}
	stored.fill(4)
	key, _ := age.GenerateX25519Identity()
	other, _ := age.GenerateX25519Identity()
	keyFile := backupTestFile(t, key.String())
	object := func(args ...string) []byte {
		file, err := os.ReadFile(filepath.Join(cli.s3.Dir, "prod", cli.save(append(args, backupBucket)...).Name))
		mustSucceed(t, err)
		return file
	}
	packed, foreign, good := object(), object("--recipient", other.Recipient().String()),
		object("--recipient", key.Recipient().String())
	cli.expect(0, "matches its checksum", "backup", "verify", backupBucket, "--checksum-only")
	cli.expect(1, "--identity-file", "backup", "verify", backupBucket)
	plain, err := io.ReadAll(c.openBackup(c.nodes[0]))
	mustSucceed(t, err)
	(&dataset{cluster: c, size: 2 << 20}).fill(17)

	waiting := newRestoreCluster(t, 1, "--memory-limit", "128MiB")
	waiting.start()
	n, file := waiting.nodes[0], filepath.Join(cli.s3.Dir, "case.gz")
	for _, fault := range []struct {
		file    []byte
		status  int
		message string
	}{
		{nil, 3, "no such"},
		{[]byte{}, 6, "truncated"},
		{[]byte("key: an export, not a backup\n"), 6, "not a Conclave backup"},
		{packed[:len(packed)/2], 6, "truncated"},
		{packed[:len(packed)-1], 6, "truncated"},
		{withFlippedBit(packed, len(packed)-6), 6, "damaged"},
		{withFlippedBit(good, len(good)-50), 6, "damaged"},
		{withFlippedBit(plain, 5000), 6, "damaged"},
		{withBackupHeader(plain, func(h []byte) { h[9] = 2 }), 1, "format 2"},
		{foreign, 1, "for another key"},
		{object(), 1, "raise the memory limit"},
	} {
		if fault.file != nil {
			mustSucceed(t, os.WriteFile(file, fault.file, 0o600))
		}
		t.Log(cli.on(n).expect(fault.status, fault.message, "backup", "bootstrap",
			"s3://backups/case.gz", "--identity-file", keyFile))
		waiting.requireAwaitingRestore()
		dir := t.TempDir()
		out, err := exec.Command(nodeBinary(t), "restore", file, "--name", "a", "--data-dir", dir, "--address", n.peer,
			"--identity-file", keyFile, "--memory-limit", "128MiB").CombinedOutput()
		if left, _ := os.ReadDir(dir); err == nil || !strings.Contains(string(out), fault.message) || len(left) > 0 {
			t.Errorf("node restore: %v, left %v, want %q in: %s", err, left, fault.message, out)
		}
	}
	waiting.expectBadStreamsRejected(plain)
	cli.bootstrap(waiting, backupTestFile(t, string(good)), "--identity-file", keyFile)
	stored.check(n)
}

// expectBadStreamsRejected bypasses the command line's checks, and requires that the node itself rejects corrupt
// and too new backups.
func (c *cluster) expectBadStreamsRejected(plain []byte) {
	client := c.nodes[0].admin()
	client.HTTPClient = c.http
	for code, streams := range map[string][][]byte{
		"damaged": {plain[:len(plain)-1], withFlippedBit(plain, len(plain)-1), append(bytes.Clone(plain), 0)},
		"too_new": {withNextFeatureLevel(plain)},
	} {
		for _, stream := range streams {
			var problem *admin.Problem
			if _, err := client.Restore(c.t.Context(), bytes.NewReader(stream)); !errors.As(err, &problem) ||
				problem.Code != code {
				c.t.Errorf("got %v, want %s", err, code)
			}
			c.requireAwaitingRestore()
		}
	}
}

func TestBackupRestoreIsAllOrNothingWhenTheNodeIsKilled(t *testing.T) {
	tier.CI(t)
	c := startCluster(t, 1, tokenFile(t)...)
	cli := newBackupCLI(c)
	stored := &dataset{cluster: c, size: 1 << 20}
	stored.fill(16)
	cli.save(backupBucket)
	// The snapshot's file has these names in turn. The log commits it after the last rename.
	stages := []string{".tmp", ".received", ".snap"}
	for stage := range stages {
		waiting := newRestoreCluster(t, 1)
		waiting.start()
		waiting.requireAwaitingRestore()
		n := waiting.nodes[0]
		job := cli.on(n).command("backup", "bootstrap", backupBucket, "--retry-for", "0s")
		mustSucceed(t, job.Start())
		await(t, "the snapshot is written", func() error {
			for _, suffix := range stages[stage:] {
				if files, _ := filepath.Glob(n.dir + "/snap*/*" + suffix); len(files) > 0 {
					return nil
				}
			}
			return os.ErrNotExist
		})
		n.kill()
		acknowledged := job.Wait() == nil
		n.start()
		var status *admin.Status
		await(t, "the node answers", func() (err error) { status, err = n.status(); return err })
		t.Logf("killed at %s: %s", stages[stage], status.State)
		if !acknowledged && status.State == admin.StateAwaitingRestore {
			cli.bootstrap(waiting, backupBucket)
		}
		n.awaitReady()
		stored.check(n)
		n.kill()
	}
}

func TestBackupKilledBeforeItsReadBackIsNotListed(t *testing.T) {
	tier.Long(t)
	cli := newBackupCLI(startCluster(t, 1, tokenFile(t)...))
	server, err := url.Parse(cli.s3.Endpoint)
	mustSucceed(t, err)
	proxy := httputil.NewSingleHostReverseProxy(server)
	proxy.Transport = cli.cluster.http.Transport
	process := make(chan *os.Process, 1)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, ".gz") {
			(<-process).Kill()
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer front.Close()
	job := cli.command("backup", "save", backupBucket, "--s3-endpoint", front.URL)
	mustSucceed(t, job.Start())
	process <- job.Process
	err = job.Wait()
	if uploaded, _ := filepath.Glob(cli.s3.Dir + "/prod/*/*"); err == nil || len(uploaded) != 1 {
		t.Fatalf("the save ended with %v and uploaded %v", err, uploaded)
	}
	cli.expect(0, "no completed backup", "backup", "list", backupBucket)
	cli.expect(3, "no completed backup", "backup", "verify", backupBucket)
	cli.expect(0, cli.save(backupBucket, "--keep-days", "1").Name, "backup", "list", backupBucket)
}
