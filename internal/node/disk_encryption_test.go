package node

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func writeKeys(t *testing.T, path string, keys ...diskkey.Key) {
	t.Helper()
	text := ""
	for _, k := range keys {
		text += base64.StdEncoding.EncodeToString(k[:]) + "\n"
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// filesWith returns the files below dir that hold a text.
func filesWith(t *testing.T, dir, text string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		if bytes.Contains(data, []byte(text)) {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

func TestEnableEncryptionUnderLoad(t *testing.T) {
	tier.Long(t)
	const marker = "marker-hunter2"
	c, key := newTestCluster(t), diskkey.Key{1}
	keyFile := filepath.Join(c.base, "keys")
	writeKeys(t, keyFile, key)
	c.startAll()
	c.put(0, marker, marker)
	var done atomic.Bool
	var writer sync.WaitGroup
	var acknowledged []string
	writer.Go(func() {
		for n := 0; !done.Load(); n++ {
			path := fmt.Sprintf("/v1/kv/load/%s-%d", marker, n)
			if code, _ := sendRequest(t, http.MethodPut, "http://"+c.at(n%3, 0)+path, marker); code == http.StatusCreated {
				acknowledged = append(acknowledged, path)
			}
			bounded.Sleep(t.Context(), replicator.Tick)
		}
	})
	defer writer.Wait()
	defer done.Store(true)
	c.editOptions = func(_ int, o *Options) { o.EncryptionKeyFile = keyFile }
	for i := range 3 {
		if c.stop(i); len(filesWith(t, c.dir(i), marker)) == 0 && i == 0 {
			t.Error("the search doesn't find the marker in a plain directory")
		}
		c.start(i)
		c.await(i, 2, "/readyz", http.StatusOK, "")
	}
	for i := range 3 {
		c.await(i, 2, "/metrics", http.StatusOK, "\nconclave_encryption_current 1")
	}
	done.Store(true)
	if writer.Wait(); len(acknowledged) == 0 {
		t.Fatal("no write was acknowledged")
	}
	for i := range 3 {
		c.stop(i)
	}
	if found := filesWith(t, c.base, marker); len(found) > 0 {
		t.Errorf("the marker is in %v", found)
	}

	for _, file := range []string{"", keyFile + "-wrong"} {
		writeKeys(t, keyFile+"-wrong", diskkey.Key{2})
		o := c.options(0)
		o.EncryptionKeyFile = file
		if err := Run(t.Context(), o, nil); err == nil || ExitCode(err) != 1 ||
			!strings.Contains(err.Error(), key.Fingerprint()) {
			t.Errorf("a start with the key file %q: %v", file, err)
		}
	}
	c.startAll()
	for n, path := range acknowledged {
		c.await(n%3, 0, path, http.StatusOK, marker)
	}

	if err := os.Remove(keyFile); err != nil {
		t.Fatal(err)
	}
	c.await(0, 2, "/metrics", http.StatusOK, "\nconclave_encryption_keys_missing 1")
	c.await(0, 2, "/metrics", http.StatusOK, "\nconclave_encryption_current 0")
	c.put(0, "without-the-file", "value")
	writeKeys(t, keyFile, key)
	c.await(0, 2, "/metrics", http.StatusOK, "\nconclave_encryption_keys_missing 0")
	for i := range 3 {
		c.stop(i)
	}
}
