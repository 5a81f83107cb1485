//go:build linux

package process

import (
	"bytes"
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var encrypted = flag.Bool("encrypted", false, "give every node an encryption key, as TestFaultsLoseNothingWithEncryption does")

const keyFileFlag = "--encryption-key-file"

// encryptionFlags returns the flags that -encrypted adds to a node's.
func encryptionFlags(t testing.TB, dir string) []string {
	t.Helper()
	if !*encrypted {
		return nil
	}
	path := filepath.Join(dir, "encryption-keys")
	writeKeyFile(t, path, diskkey.Key{1})
	return []string{keyFileFlag, path}
}

// keyFlags returns the node's key file flag, if it has one.
func (n *node) keyFlags() []string {
	if at := slices.Index(n.args, keyFileFlag); at >= 0 {
		return n.args[at : at+2]
	}
	return nil
}

func writeKeyFile(t testing.TB, path string, keys ...diskkey.Key) {
	t.Helper()
	text := ""
	for _, k := range keys {
		text += base64.StdEncoding.EncodeToString(k[:]) + "\n"
	}
	if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// awaitKey waits until the node's status says that one key encrypts all its files.
func (n *node) awaitKey(key diskkey.Key) {
	n.t.Helper()
	await(n.t, "node "+n.name+" uses only the key "+key.Fingerprint(), func() error {
		s, err := n.status()
		if err == nil && (!s.Encryption.Current || s.Encryption.Key != key.Fingerprint()) {
			err = fmt.Errorf("%+v", *s.Encryption)
		}
		return err
	})
}

// TestKilledAtEachStepOfAKeyRotationLosesNothing rotates one member's key for each step.
// Each rotation drops the key before the last, as the status allowed.
func TestKilledAtEachStepOfAKeyRotationLosesNothing(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 3, tokenFile(t)...)
	keys := map[*node]diskkey.Key{}
	for _, n := range c.nodes {
		n.program, n.env = overlayBinary(t, killPointNode), []string{pointEnv + "=" + n.pointFile()}
		n.args = append(n.args, keyFileFlag, n.dir+".keys")
		writeKeyFile(t, n.dir+".keys", keys[n])
	}
	c.start()
	c.awaitReady()
	l := startLoad(t, c, requestTimeout)
	kills := 0
	for i, p := range allKillPoints {
		if !p.rotating {
			continue
		}
		l.keyGeneration.Add(1)
		l.awaitWrites(5)
		victim := c.nodes[kills%3]
		kills++
		next := diskkey.Key{byte(kills)}
		victim.armKillPoint(i, 0)
		writeKeyFile(t, victim.dir+".keys", next, keys[victim])
		victim.awaitDeath(p.name)
		victim.disarmKillPoint()
		victim.start()
		victim.awaitReady()
		victim.awaitKey(next)
		if s, err := victim.status(); err != nil || s.Faulty || len(s.LogsSetAside) > 0 {
			t.Fatalf("after a kill at %q: %+v, %v", p.name, s, err)
		}
		keys[victim] = next
	}
	l.awaitWrites(5)
	each(c.nodes, (*node).kill)
	for _, n := range c.nodes {
		writeKeyFile(t, n.dir+".keys", keys[n])
	}
	c.start()
	c.awaitReady()
	l.awaitWrites(20)
	l.finish(t)
	t.Logf("EVIDENCE kill -9 at each step of a key rotation: %d kills; %s", kills, l.recorder.summary())
}

func TestNodeRestoreEncryptsTheNewDirectory(t *testing.T) {
	runInParallel(t)
	keyFile, key := filepath.Join(t.TempDir(), "keys"), diskkey.Key{1}
	writeKeyFile(t, keyFile, key)
	c := newRestoreCluster(t, 1, "--plaintext-tokens=allowed", keyFileFlag, keyFile)
	n := c.nodes[0]
	files, _ := filepath.Glob(backupFixture + "*/*.gz")
	run(t, nodeBinary(t), "restore", files[0], "--name", n.name, "--data-dir", n.dir, "--address", n.peer,
		"--cluster-id", restoredClusterID, keyFileFlag, keyFile)
	for _, paths := range filesByKind(t, n) {
		for _, path := range paths {
			if data, err := os.ReadFile(path); err != nil || bytes.Contains(data, []byte("postgres://")) {
				t.Errorf("%s holds a plain value, or can't be read: %v", path, err)
			}
		}
	}
	c.start()
	c.awaitReady()
	if a := c.localRead(n, "db/url"); !strings.Contains(a.String(), "postgres://new") {
		t.Errorf("the restored value: %v", a)
	}
}
