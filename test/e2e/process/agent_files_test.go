//go:build linux

package process

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAgentMergesAKeyAndOutlastsAnEmptyOverlay(t *testing.T) {
	runInParallel(t)
	c := startCluster(t, 1)
	c.setKey("app/app.yaml", "db:\n  pool: 8\n  host: dev\n")
	c.setKey("prod/app.yaml", "db: {pool: 32}\n")
	a := c.newAgent("--overlay=prod/", "--key=app.yaml", "--names=keep", "--separator=__", "--on-change=restart",
		"--", "sh", "-c", `echo $db__pool $db__host >> $DIR/starts; sleep 120`)
	a.start()
	a.awaitFile("starts", "32 dev\n")
	c.mustCall("DELETE /v1/kv/e2e/prod/app.yaml", "")
	a.awaitStatus("matches no key")
	c.setKey("prod/app.yaml", "db: {pool: 64}\n")
	a.awaitFile("starts", "32 dev\n64 dev\n")

	once := c.newAgent("--key=app.yaml", "--to=DIR/out", "--once", `--on-change=run:sh -c 'cp "$0" $DIR/seen' {}`)
	once.start()
	mustSucceed(t, once.wait())
	once.awaitFile("seen", "db:\n  pool: 8\n  host: dev\n")
	missing := c.newAgent("--key=other.yaml", "--to=DIR/out", "--once")
	missing.start()
	missing.awaitStatus("not_found")
	missing.signal(syscall.SIGTERM)
	missing.expectExit(1)
}

func TestAgentTemplatePrintsStoredBytes(t *testing.T) {
	runInParallel(t)
	c := startCluster(t, 1)
	c.setKey("app/a.bin", "\x00\xff")
	c.setKey("app/n", "1")
	a := c.newAgent("--template=DIR/t", "--to=DIR/out", "--copy=DIR/copy")
	a.write("t", `{{.n}}{{.Files.Get "a.bin"}}`)
	a.start()
	a.awaitFile("out", "1\x00\xff")
	c.setKey("app/a.bin", "\xfe")
	a.awaitFile("out", "1\xfe")
	a.stop()
	c.nodes[0].kill()
	mustSucceed(t, os.Remove(a.path("out")))
	a.setWait("100ms")
	a.start()
	a.awaitFile("out", "1\xfe")
}

// strace kills the agent on entry to system calls before and after the rename of ..data.
func TestAgentTreeSurvivesKills(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	strace := needStrace(t)
	c := startCluster(t, 1)
	a := c.newAgent("--to-dir=DIR/etc", "--once")
	set := func(n int) {
		c.setKey("app/a", fmt.Sprint(n))
		c.setKey("app/d/b", fmt.Sprint(n))
		c.setKey(fmt.Sprint("app/d/new", n), fmt.Sprint(n))
	}
	expect := func(when string, n int) {
		t.Helper()
		got := a.read("etc/a") + a.read("etc/d/b") + a.read(fmt.Sprint("etc/d/new", n)) + a.read(fmt.Sprint("etc/d/new", n+1))
		if got != strings.Repeat(fmt.Sprint(n), 3) {
			t.Fatalf("%s: the files have %q, want version %d", when, got, n)
		}
	}
	complete := func(n int) {
		a.wrap = nil
		a.start()
		mustSucceed(t, a.wait())
		if expect("after a whole run", n); len(a.glob("etc/..*")) != 2 {
			t.Fatalf("left over: %v", a.glob("etc/..*"))
		}
	}
	set(0)
	complete(0)
	for i, call := range []string{"mkdirat", "fchmod", "fsync", "symlinkat", "/^rename", "unlinkat"} {
		set(i + 1)
		a.wrap = []string{strace, "-f", "-o", os.DevNull, "-e", "inject=" + call + ":signal=KILL"}
		a.start()
		a.expectExit(-1)
		if call == "unlinkat" {
			expect(call, i+1)
		} else {
			expect(call, i)
		}
		complete(i + 1)
	}
}

func TestAgentSupervisesAServerUnderAStartScript(t *testing.T) {
	runInParallel(t)
	c := startCluster(t, 1)
	c.setKey("app/v", "1")
	a := c.newAgent("--on-change=restart", "--", "sh",
		"-c", `trap 'echo script HUP >> $DIR/events' HUP; sh $DIR/server & while :; do wait; done`)
	a.write("server", `
		trap 'echo server HUP >> $DIR/events' HUP
		trap 'sleep 0.3; echo closed $V >> $DIR/events; exit' TERM
		echo started $V >> $DIR/events
		for i in $(seq 1200); do sleep 0.1; done`)
	// Under nohup, the script would inherit an ignored SIGHUP, which a shell can't trap. A child doesn't inherit a
	// handler, so it gets the default.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	a.start()
	signal.Stop(hangups)
	a.awaitFile("events", "started 1\n")
	a.signal(syscall.SIGHUP)
	a.awaitFile("events", "started 1\nscript HUP\n")
	c.setKey("app/v", "2")
	a.awaitFile("events", "started 1\nscript HUP\nclosed 1\nstarted 2\n")
	a.signal(syscall.SIGTERM)
	a.expectExit(128 + int(syscall.SIGTERM))
	if got := a.read("events"); !strings.HasSuffix(got, "closed 2\n") {
		t.Errorf("the agent exited before the server: %q", got)
	}
}

func TestAgentLetsAProgramReadItsTerminal(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	script := harness.ExternalProgram(t, "Debian: bsdutils", "script", "--version")
	c := startCluster(t, 1)
	c.setKey("app/v", "1")
	a := c.newAgent()
	// The shell's own read shows that the agent gave the terminal back.
	line := a.program + " " + strings.Join(a.args, " ") + ` -- sh -c 'kill -TSTP $$; read x; echo "program $x $V"'; read y; echo "shell $y"`
	cmd := exec.CommandContext(t.Context(), "timeout", "60", script, "-qec", line, os.DevNull)
	cmd.Env, cmd.Stdin = append(os.Environ(), "SHELL=/bin/sh"), strings.NewReader("one\ntwo\n")
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "program one 1") || !strings.Contains(string(out), "shell two") {
		t.Errorf("%v:\n%s", err, out)
	}
}

func TestAgentNamesTheRemedyForAMountedFile(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	wrap := needUnshare(t, "--mount")
	c := startCluster(t, 1)
	c.setKey("app/v", "1")
	a := c.newAgent("--to=DIR/out")
	a.write("out", "")
	a.write("host", "old")
	a.wrap = append(wrap, "sh", "-c", `mount --bind $DIR/host $DIR/out && exec "$@"`, "sh")
	a.start()
	a.awaitStatus("mount its directory instead")
}
