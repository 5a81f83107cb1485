package node

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// restoreSkewed leaves the nodes stopped. Only node 2 has the last writes, which set test/key to a value.
func (c *testCluster) restoreSkewed(value string) {
	c.t.Helper()
	must := func(err error) {
		c.t.Helper()
		if err != nil {
			c.t.Fatal(err)
		}
	}
	c.startAll()
	c.put(0, "key", "first")
	for i := range 3 {
		c.stop(i)
	}
	for i := range 2 {
		must(os.CopyFS(c.dir(i)+".copy", os.DirFS(c.dir(i))))
	}
	c.startAll()
	for range 5 {
		c.put(2, "key", value)
	}
	// Node 2 is copied while it runs, so its copy relies on the commit index that an idle node saves.
	c.stop(0)
	c.stop(1)
	time.Sleep(5 * time.Second)
	must(os.CopyFS(c.dir(2)+".copy", os.DirFS(c.dir(2))))
	c.stop(2)
	for i := range 3 {
		must(os.RemoveAll(c.dir(i)))
		must(os.Rename(c.dir(i)+".copy", c.dir(i)))
	}
}

// wantForkBackupValue exports a fork backup, and checks its value of test/key.
func wantForkBackupValue(t *testing.T, path, keyFile, want string) {
	t.Helper()
	var exported bytes.Buffer
	if err := ExportForkBackup(&exported, path, keyFile); err != nil {
		t.Fatal(err)
	}
	reader, err := backup.Unpack(&exported, nil)
	if err != nil {
		t.Fatal(err)
	}
	state, err := reader.Load(reader.Header.FeatureLevel)
	if err != nil {
		t.Fatal(err)
	}
	if got := state.View().Get("test", "key"); got == nil || string(got.Value) != want {
		t.Errorf("the backup has %+v, want the value %q", got, want)
	}
}

func TestForkedNodeSavesStateAndRejoins(t *testing.T) {
	tier.Long(t)
	const lost = "lost-hunter2"
	c := newTestCluster(t)
	oldKey, newKey := diskkey.Key{1}, diskkey.Key{2}
	keyFile := filepath.Join(c.base, "keys")
	writeKeys(t, keyFile, oldKey)
	c.editOptions = func(_ int, o *Options) { o.EncryptionKeyFile = keyFile }
	c.restoreSkewed(lost)
	c.addOptionEdit(func(_ int, o *Options) {
		// Node 2 could win an election that a busy machine causes just as it starts.
		o.ElectionTimeoutMin = time.Second
		o.ElectionTimeoutMax = 2 * time.Second
	})
	c.start(0)
	c.start(1)
	c.await(0, 2, "/readyz", http.StatusOK, "")
	c.put(0, "key", "after")
	c.start(2)
	for i := range 3 {
		defer c.stop(i)
	}

	c.await(2, 2, "/livez", http.StatusOK, "")
	status := c.awaitStatus(2, "is repaired", func(s *admin.Status) bool {
		code, body := sendRequest(t, http.MethodGet, "http://"+c.at(2, 0)+"/v1/kv/test/key", "")
		if code == http.StatusOK && body != "after" {
			t.Errorf("GET = %q, want %q", body, "after")
		}
		return s.Ready && !s.Forked && len(s.ForkBackups) == 1
	})
	c.put(2, "other", "value")
	c.awaitEqualStates()
	path := status.ForkBackups[0]
	wantForkBackupValue(t, path, keyFile, lost)
	if err := ExportForkBackup(io.Discard, path, ""); err == nil ||
		!strings.Contains(err.Error(), "--encryption-key-file") {
		t.Errorf("ExportForkBackup without keys = %v, want an error that names the flag", err)
	}

	writeKeys(t, keyFile, newKey, oldKey)
	c.awaitStatus(2, "uses only the new key", func(s *admin.Status) bool {
		return s.Encryption.Current && s.Encryption.Key == newKey.Fingerprint()
	})
	writeKeys(t, keyFile+".new", newKey)
	wantForkBackupValue(t, path, keyFile+".new", lost)

	// A purge of another namespace keeps the only copy of the lost write, and is incomplete until the file is gone.
	asAdmin, err := client.New(client.Options{Endpoints: []string{"http://" + c.at(0, 0)}, Token: adminToken})
	if err != nil {
		t.Fatal(err)
	}
	defer asAdmin.Close()
	if _, err := asAdmin.Put(t.Context(), "other", "password", []byte("leaked"), client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := asAdmin.Purge(t.Context(), "other"); err != nil {
		t.Fatal(err)
	}
	awaitPurge := func(what string, isReached func(*client.PurgeStatus) bool) {
		t.Helper()
		c.awaitStatus(2, what, func(*admin.Status) bool {
			purge, err := asAdmin.PurgeStatus(t.Context(), "other")
			return err == nil && isReached(purge)
		})
	}
	awaitPurge("names its fork backup to the purge", func(purge *client.PurgeStatus) bool {
		namesFile := func(d client.PurgedDisk) bool { return strings.Contains(d.Detail, filepath.Base(path)) }
		return !purge.Complete && slices.ContainsFunc(purge.Members, namesFile)
	})
	wantForkBackupValue(t, path, keyFile, lost)
	if err := DeleteForkBackup(path); err != nil {
		t.Fatal(err)
	}
	awaitPurge("completes the purge", func(purge *client.PurgeStatus) bool { return purge.Complete })
}

func TestDeleteForkBackupChecksName(t *testing.T) {
	for name, wantDeleted := range map[string]bool{"identity": false, "fork-20300102T030405.000Z-r5-p0-ab.fork": true} {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		err := DeleteForkBackup(path)
		_, statErr := os.Stat(path)
		if deleted := statErr != nil; deleted != wantDeleted || (err == nil) != wantDeleted {
			t.Errorf("DeleteForkBackup(%s) = %v, deleted: %t; want deleted: %t", name, err, deleted, wantDeleted)
		}
	}
}
