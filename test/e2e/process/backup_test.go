//go:build linux

package process

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestBackupsHoldEveryWriteWhileMembersAreKilled(t *testing.T) {
	tier.Long(t)
	c := startCluster(t, 3, append(tokenFile(t), "--snapshot-entries", "500")...)
	cli := newBackupCLI(c)
	cli.save(backupBucket)
	ballast := &dataset{cluster: c, size: 1 << 20} // Makes a backup last long enough for a kill.
	ballast.fill(6)
	l := startLoad(t, c, requestTimeout)
	counters := startCounters(l)
	began := map[string]time.Duration{}
	for round := range tier.Size(2, 20) {
		l.awaitWrites(50)
		victim := c.nodes[0] // It sends the backup.
		if round%2 == 1 {
			victim = c.awaitLeader(c.nodes)
		}
		var killer sync.WaitGroup
		killer.Go(func() { time.Sleep(rand.N(300 * time.Millisecond)); victim.kill() })
		moment := l.recorder.now()
		began[cli.save(backupBucket).Name] = moment
		killer.Wait()
		victim.start()
		victim.awaitReady()
	}
	counters.end()
	l.end()
	each(c.nodes, (*node).kill)

	checked, size := 0, 3
	for name, moment := range began {
		restored := newRestoreCluster(t, size)
		restored.start()
		cli.bootstrap(restored, backupBucket, "--name", name)
		last := restored.nodes[size-1]
		lost, of := counters.lost(t, last, moment)
		if checked += of; lost > 0 {
			t.Errorf("%s lacks %d of %d acknowledged writes", name, lost, of)
		}
		ballast.check(last)
		restored.awaitAgreement()
		cli.on(restored.nodes...).expect(0, "", "members", "verify")
		each(restored.nodes, (*node).kill)
		size = 1
	}
	if checked == 0 {
		t.Error("no write was checked")
	}
	t.Logf("EVIDENCE backups under load, each with a member killed: %d restored, %d checks of acknowledged writes",
		len(began), checked)
}

func TestBackupRestoresHistoryAndRefusesLostRevisions(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c := startCluster(t, 1, tokenFile(t)...)
	cli := newBackupCLI(c)
	first := c.awaitPut(c.nodes[0], "k", "first")
	cli.expect(0, "", "schema", "put", namespace, "n/", backupTestFile(t, `{"type":"number"}`))
	saved := c.put(c.nodes[0], "k", "saved")
	history := cli.expect(0, "", "history", namespace, "k", "-o", "json")
	cli.save(backupBucket)
	lost := c.put(c.nodes[0], "k", "lost")

	restored := newRestoreCluster(t, 1)
	restored.start()
	cli.bootstrap(restored, backupBucket)
	n := restored.nodes[0]
	cli = cli.on(n)
	for range 2 {
		cli.expect(0, history, "history", namespace, "k", "-o", "json")
		cli.expect(1, "schema", "put", namespace, "n/1", "--value", "true", "--type", "application/json")
		cli.expect(1, "not_empty", "backup", "bootstrap", backupBucket)
		cli.expect(1, "pruned", "rollback", namespace, "--to", fmt.Sprint(lost), "--yes")
		for revision, want := range map[uint64]int{first: 200, saved: 200, lost: 410} {
			if a := c.do(n,
				request{method: http.MethodGet, key: "k", query: fmt.Sprint("revision=", revision)}); a.status != want {
				t.Errorf("revision %d: %v, want %d", revision, a, want)
			}
			c.requireResync(n, revision)
		}
		if next := c.awaitPut(n, "other", "v"); next < lost+1e9 {
			t.Errorf("the new cluster issued revision %d", next)
		}
		cli.expect(0, "", "members", "snapshot")
		n.kill()
		n.start()
		n.awaitReady()
	}
	cli.expect(0, "", "rollback", namespace, "--to", fmt.Sprint(first), "--yes")
	cli.expect(0, "first", "get", namespace, "k")
	cli.expect(0, "is intact", "backup", "verify", backupBucket, "--name", cli.save(backupBucket).Name)
}

func (c *cluster) requireResync(n *node, cursor uint64) {
	ctx, cancel := context.WithTimeout(c.t.Context(), waitTimeout)
	defer cancel()
	watch, err := http.NewRequestWithContext(ctx, http.MethodGet,
		fmt.Sprintf("http://%s/v1/watch/%s?from=%d", n.http, namespace, cursor), nil)
	mustSucceed(c.t, err)
	reply, err := c.http.Do(watch)
	mustSucceed(c.t, err)
	defer reply.Body.Close()
	for lines := bufio.NewScanner(reply.Body); lines.Scan(); {
		if strings.Contains(lines.Text(), "resync") {
			return
		}
	}
	c.t.Errorf("a watch from revision %d got status %d and no resync", cursor, reply.StatusCode)
}

func TestBackupWithoutAQuorumNeedsLocalConsistency(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c := startCluster(t, 2, tokenFile(t)...)
	cli := newBackupCLI(c).on(c.nodes[0])
	revision := c.awaitPut(c.nodes[0], "k", "v")
	c.nodes[1].kill()
	cli.expect(1, "consistency local", "backup", "save", backupBucket, "--retry-for", "0s")
	if got := cli.save(backupBucket, "--consistency", "local").Revision; got != revision {
		t.Errorf("saved revision %d, want %d", got, revision)
	}
}

func TestBackupAndRestoreTokensOpenOneRouteEach(t *testing.T) {
	runInParallel(t)
	dir := t.TempDir()
	c := startCluster(t, 1, "--backup-token-file", dir+"/backup", "--restore-token-file", dir+"/restore")
	routes := []string{"GET backup", "POST restore", "GET status", "POST members",
		"DELETE members/1", "POST members/1/promote",
		"POST transfer", "POST snapshot", "POST verify", "POST store"}
	for role, allowed := range map[string]int{"backup": http.StatusOK, "restore": http.StatusConflict} {
		token := role + "-token-of-this-test"
		var problem *admin.Problem
		_, err := (&admin.Client{
			BaseURL: "http://" + c.nodes[0].ops, Token: token, HTTPClient: c.http,
		}).Backup(t.Context(), false)
		if !errors.As(err, &problem) || problem.Status != http.StatusUnauthorized {
			t.Errorf("before the token file exists: %v", err)
		}
		mustSucceed(t, os.WriteFile(filepath.Join(dir, role), []byte(token), 0o600))
		for _, route := range routes {
			method, path, _ := strings.Cut(route, " ")
			r, err := http.NewRequestWithContext(t.Context(), method, "http://"+c.nodes[0].ops+"/admin/v1/"+path, nil)
			mustSucceed(t, err)
			r.Header.Set("Authorization", "Bearer "+token)
			reply, err := c.http.Do(r)
			mustSucceed(t, err)
			reply.Body.Close()
			if (path == role && reply.StatusCode != allowed) || (path != role && reply.StatusCode != http.StatusForbidden) {
				t.Errorf("the %s token at %s: status %d", role, route, reply.StatusCode)
			}
		}
	}
}

func TestBackupDrillRunsFromThePage(t *testing.T) {
	runInParallel(t)
	dir := t.TempDir()
	program, err := cliBinary()
	mustSucceed(t, err)
	mustSucceed(t, errors.Join(os.Mkdir(dir+"/bin", 0o700), os.Symlink(program, dir+"/bin/conclave"),
		os.Symlink(nodeBinary(t), dir+"/bin/node")))
	script := "exec > output 2>&1\n" + strings.Join(shellExamples(t, "../../../docs/operate/backups.md"), "")
	// timeout ends the whole process group, even if this test is killed.
	shell := exec.Command("timeout", "-s", "KILL", fmt.Sprint(2*waitTimeout.Seconds()),
		"bash", "-ec", strings.ReplaceAll(script, "127.0.0.1", harness.RandomLoopback()))
	shell.Dir, shell.Env = dir, []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH"), "TMPDIR=" + dir}
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	mustSucceed(t, shell.Start())
	if err = shell.Wait(); err != nil {
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // The nodes may be gone already.
	}
	output, _ := os.ReadFile(dir + "/output")
	t.Logf("output:\n%s", output)
	if err != nil || !strings.HasSuffix(string(output), "postgres://db") {
		t.Errorf("the drill didn't end with the restored value: %v", err)
	}
}
