//go:build linux

package process

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestBackupRestoresForcedChanges(t *testing.T) {
	tier.Long(t)
	c := startCluster(t, 1, tokenFile(t)...)
	cli := newBackupCLI(c)
	c.awaitPut(c.nodes[0], "base/app.yaml", "db: {host: a}")
	forced := map[string]string{"template.yaml": "a: {{ .B }", "prod/app.yaml": "db:"}
	for key, value := range forced {
		cli.expect(0, "overridden", "put", namespace, key, "--value", value, "--force")
	}
	cli.save(backupBucket)
	for key := range forced {
		c.put(c.nodes[0], key, "a: 1")
	}
	cli.expect(0, "", "backup", "restore", backupBucket, namespace, "--yes")
	for key, value := range forced {
		cli.expect(0, value, "get", namespace, key)
	}
}

func TestBackupRestoresKeysIntoARunningStore(t *testing.T) {
	tier.Long(t)
	c := startCluster(t, 1, tokenFile(t)...)
	cli, n := newBackupCLI(c), c.nodes[0]
	early := c.awaitPut(n, "db/url", "early")
	between := time.Now()
	time.Sleep(2 * time.Millisecond) // Revisions have times in milliseconds.
	values := map[string]string{
		"db/url": "saved", "db/empty": "", "db/binary": "\xff\x00",
		"large/1": strings.Repeat("\x01", 2<<20), "large/2": strings.Repeat("\x01", 1<<20-100),
	}
	for i := range 200 {
		values[fmt.Sprint("many/", i)] = fmt.Sprint(i)
	}
	for key, value := range values {
		c.awaitPut(n, key, value)
	}
	cli.save(backupBucket)
	restore := func(status int, text string, flags ...string) {
		t.Helper()
		cli.expect(status, text, append([]string{"backup", "restore", backupBucket, namespace}, flags...)...)
	}
	c.put(n, "db/url", "wrong")
	c.put(n, "db/extra", "new")
	unchanged := c.put(n, "outside", "new")
	restore(0, "- wrong\n+ saved\n1 would be written, 1 would be deleted, 2 unchanged", "--prefix", "db/", "--dry-run")
	restore(1, "pass --yes")
	restore(2, "would also delete", "--prefix", "db", "--yes")
	restore(1, "no keys", "--prefix", "typo/", "--yes")
	restore(1, "lacks this revision", "--at", "99999", "--yes")
	restore(1, "at revision 0, the backup has no keys", "--at", "2001-01-01T00:00:00Z", "--yes")
	restore(1, "taken earlier", "--at", "2999-01-01T00:00:00Z", "--yes")
	restore(2, "or a time such as 2026-12-24T03:17:00Z", "--at", "yesterday")
	if now := c.localRead(n, "outside").revision; now != unchanged {
		t.Fatalf("a refused restore wrote revision %d", now)
	}
	restore(0, "1 written, 0 deleted", "--prefix", "db/",
		"--at", between.Format(time.RFC3339Nano), "--keep-extra", "--yes")
	restore(0, "0 written, 3 deleted, 1 unchanged", "--prefix", "db/", "--at", fmt.Sprint(early), "--yes")
	cli.expect(0, "early", "get", namespace, "db/url")
	cli.expect(0, "new", "get", namespace, "outside")

	cli.expect(0, "", "delete", namespace, "--prefix", "many/", "--yes")
	cli.expect(0, "", "delete", namespace, "--prefix", "large/", "--yes")
	cli.expect(0, "", "schema", "put", namespace, "many/99", backupTestFile(t, `{"type":"object"}`))
	restore(1, `nothing was restored: key "many/99"`, "--yes")
	cli.expect(0, "", "schema", "delete", namespace, "many/99")
	restore(0, "205 written, 1 deleted", "--yes")
	for key, value := range values {
		if a := c.localRead(n, key); a.status != 200 || a.value != value {
			t.Errorf("%s: %.100s", key, a)
		}
	}
}

func TestBackupRestoreNeverOverwritesAConcurrentWrite(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c := startCluster(t, 1, tokenFile(t)...)
	cli, n := newBackupCLI(c), c.nodes[0]
	c.awaitPut(n, "changed", "saved")
	c.put(n, "deleted", "saved")
	cli.save(backupBucket)
	c.put(n, "changed", "later")
	c.put(n, "extra", "later")
	cli.expect(0, "", "delete", namespace, "deleted")
	for _, key := range []string{"changed", "extra", "deleted"} {
		restore := cli.command("backup", "restore", backupBucket, namespace)
		keyboard, err := restore.StdinPipe()
		mustSucceed(t, err)
		screen, err := restore.StderrPipe()
		mustSucceed(t, err)
		mustSucceed(t, restore.Start())
		_, err = bufio.NewReader(screen).ReadString('?')
		mustSucceed(t, err)
		revision := c.put(n, key, "concurrent")
		fmt.Fprintln(keyboard, "yes")
		out, _ := io.ReadAll(screen)
		err = restore.Wait()
		if a := c.localRead(n, key); restore.ProcessState.ExitCode() != 4 ||
			!strings.Contains(string(out), `"`+key+`"`) || a.revision != revision {
			t.Errorf("%s: %v: %s; the key is %v", key, err, out, a)
		}
	}
}
