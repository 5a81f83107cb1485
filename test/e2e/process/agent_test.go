//go:build linux

package process

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const agentNginxTemplate = `daemon off; pid nginx.pid; error_log error.log;
events {}
http {
  access_log off;
  client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
  server { listen %s; client_max_body_size {{.size}}; return 200 "size {{.size}}"; }
}
`

// newNginxAgent returns an agent that renders and checks nginx.conf, and the nginx command without the name of
// that file.
func newNginxAgent(t *testing.T, c *cluster) (agentProcess, string) {
	a := c.newAgent("--template=DIR/template", "--to=DIR/nginx.conf", "--copy=DIR/copy")
	a.write("template", fmt.Sprintf(agentNginxTemplate, a.http))
	nginx := needNginx(t) + " -e error.log -p " + a.dir + " -c "
	a.args = append(a.args, "--check", nginx+"{} -t", "--on-change=signal:HUP")
	return a, nginx
}

func TestAgentWithNginx(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c := startCluster(t, 3)
	a, nginx := newNginxAgent(t, c)
	a.args = append(a.args, strings.Fields("-- "+nginx+"nginx.conf")...)
	a.start()
	a.awaitStatus("matches no key")
	if code, _ := a.health("/readyz"); code != http.StatusServiceUnavailable {
		t.Errorf("/readyz without a file: %d", code)
	}
	c.setKey("app/size", "1m")
	a.awaitReady()
	a.awaitPage(a.http, "size 1m")
	good, pid := a.read("nginx.conf"), a.read("nginx.pid")
	for _, bad := range [][3]string{
		{"PUT", "size", "--check"}, {"DELETE", "size", "matches no key"}, {"PUT", "other", "test for it with has"},
		{"PUT", "other/below", "render_conflict"},
	} {
		c.mustCall(bad[0]+" /v1/kv/e2e/app/"+bad[1], map[string]string{"PUT": secretValue}[bad[0]])
		a.awaitStatus(bad[2])
		a.awaitFile("nginx.conf", good)
		a.awaitPage(a.http, "size 1m")
	}
	c.mustCall("DELETE /v1/kv/e2e/app/other", "")
	c.setKey("app/size", "2m")
	a.awaitPage(a.http, "size 2m")
	c.setKey("app/size", secretValue)
	a.awaitStatus("--check")

	each(c.nodes, (*node).kill)
	a.awaitStatus(`"store":`)
	a.awaitPage(a.http, "size 2m")
	a.awaitFile("nginx.pid", pid)
	a.stop()
	mustSucceed(t, os.Remove(a.path("nginx.conf")))
	a.setWait("100ms")
	a.start()
	a.awaitStatus(`"from":"copy"`)
	a.awaitPage(a.http, "size 2m")

	c.start()
	c.setKey("app/size", "3m")
	a.awaitPage(a.http, "size 3m")
	a.awaitNoLeftovers()
	a.stop()
}

// strace kills the agent on entry to the system call that begins each step.
func TestAgentKilledAtEveryStep(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	strace := needStrace(t)
	c := startCluster(t, 1)
	c.setKey("app/size", "1m")
	a, nginx := newNginxAgent(t, c)
	a.args = append(a.args, "--pid-file", a.path("nginx.pid"))
	a.start()
	a.awaitReady()
	a.awaitNoLeftovers()
	words := strings.Fields(nginx + "nginx.conf")
	server := &node{t: t, name: "nginx", program: words[0], args: words[1:], log: a.path("nginx.log")}
	server.start()
	defer server.stop()
	a.awaitPage(a.http, "size 1m")
	a.stop()

	saved, marker := a.glob("copy/*")[0], a.path(".nginx.conf.conclave-pending")
	for i, step := range []struct {
		call, path string
		replaced   int
	}{
		{"fchown", "", 0}, {"fchmod", "", 0}, {"fsync", "", 0}, {"wait4,waitid", "", 0},
		{"write", saved + ".new", 0}, {"/^rename", saved, 0}, {"openat", marker, 0}, {"/^rename", a.path("nginx.conf"), 0},
		{"fsync", a.dir, 1}, {"read", a.path("nginx.pid"), 1}, {"unlinkat", marker, 1},
	} {
		c.setKey("app/size", fmt.Sprint(i+2, "m"))
		a.wrap = []string{strace, "-f", "-b", "execve", "-o", os.DevNull, "-e", "inject=" + step.call + ":signal=KILL"}
		if step.path != "" {
			a.wrap = append(a.wrap, "-P", step.path)
		}
		a.start()
		a.expectExit(-1)
		want := strings.ReplaceAll(a.read("template"), "{{.size}}", fmt.Sprint(i+1+step.replaced, "m"))
		if got := a.read("nginx.conf"); got != want {
			t.Fatalf("killed at %v: the file is\n%s\nwant\n%s", step, got, want)
		}
		a.wrap = nil
		a.start()
		a.awaitReady()
		a.awaitPage(a.http, fmt.Sprint("size ", i+2, "m"))
		a.awaitNoLeftovers()
		a.stop()
	}
}

func TestAgentWithLayersReleasesAndFallback(t *testing.T) {
	runInParallel(t)
	c := startCluster(t, 1)
	c.setKey("app/a", "base")
	c.setKey("prod/a", "prod")
	c.mustCall("PUT /v1/releases/e2e/v1", `{"prefix":""}`)
	flags := []string{"--overlay=prod/", "--format=properties", "--to=DIR/out", "--copy=DIR/copy"}
	live := c.newAgent(append(flags, `--on-change=run:sh -c 'cat "$0" >> $DIR/seen' {}`)...)
	live.start()
	live.awaitFile("seen", "a=prod\n")
	c.setKey("app/a", "hidden")
	c.setKey("prod/a", "new")
	live.awaitFile("seen", "a=prod\na=new\n")
	c.mustCall("DELETE /v1/kv/e2e/prod/a", "")
	live.awaitStatus("matches no key")
	pinned := c.newAgent(append(flags, "--release=v1")...)
	pinned.start()
	pinned.awaitFile("out", "a=prod\n")

	c.nodes[0].kill()
	good := live.read("copy/" + filepath.Base(live.glob("copy/*")[0]))
	fresh := c.newAgent(append(flags, "--fallback=DIR/fallback", "--wait=100ms")...)
	for _, unusable := range []string{
		"", good[:len(good)-1], pinned.read("copy/" + filepath.Base(pinned.glob("copy/*")[0])),
	} {
		fresh.write("fallback", unusable)
		fresh.start()
		fresh.expectExit(75)
	}
	fresh.write("fallback", good)
	fresh.start()
	fresh.awaitFile("out", "a=new\n")
}

func TestAgentRotatesItsTokenAndUsesNoCopyAfterADenial(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	issuer := identitytest.New(t)
	c := startCluster(t, 1, append(tokenFile(t), "--identity-file", issuer.File)...)
	c.setKey("app/a", "1")
	allow := func(who ...string) {
		c.setAccess("/v1/access/e2e", &access.Document{Mode: access.Enforced, Rules: []access.Rule{
			{Who: who, May: []access.Right{access.Read}, Keys: []string{"app/"}},
		}})
	}
	allow("serviceaccount:shop/old", "serviceaccount:shop/new")
	a := c.newAgent("--to=DIR/out", "--format=env-file", "--copy=DIR/copy", "--client-token-file=DIR/token")
	a.write("token", issuer.Token("shop/old"))
	a.start()
	a.awaitFile("out", "A=1\n")
	a.write("token", issuer.Token("shop/new"))
	c.setAccess("/v1/access", &access.Document{
		Revocations: []access.Revocation{{Who: "serviceaccount:shop/old", IssuedBefore: time.Now()}},
	})
	c.awaitCall(apiCall{token: adminToken, line: "PUT /v1/kv/e2e/app/a", body: "2"})
	a.awaitFile("out", "A=2\n")

	allow("serviceaccount:shop/other")
	a.awaitStatus("forbidden")
	a.awaitFile("out", "A=2\n")
	a.stop()
	a.setWait("200ms")
	a.start()
	a.expectExit(7)
	c.nodes[0].kill()
	a.start()
	a.expectExit(7)

	c.start()
	allow("serviceaccount:shop/new")
	a.setWait("1m")
	a.start()
	a.awaitReady()
	if markers := a.glob("copy/*.denied"); markers != nil {
		t.Errorf("the copy is still blocked: %v", markers)
	}
}

func TestAgentRestartsAProgramThatIgnoresSIGTERM(t *testing.T) {
	runInParallel(t)
	c := startCluster(t, 1)
	c.setKey("app/word", "it's\n$one")
	a := c.newAgent("--on-change=restart", "--grace=200ms", "--spread=50ms", `--check=sh -c 'test "$WORD" != bad'`,
		"--", "sh", "-c", `trap "" TERM; echo "$WORD$CONCLAVE_ADMIN_TOKEN" >> $DIR/starts; sleep 120`)
	a.env = append(a.env, "CONCLAVE_ADMIN_TOKEN=private")
	a.start()
	a.awaitFile("starts", "it's\n$one\n")
	c.setKey("app/word", "bad")
	a.awaitStatus("--check")
	c.setKey("app/word", strings.Repeat("x", 128<<10))
	a.awaitStatus("over the limit")
	c.setKey("app/ld_preload", secretValue)
	a.awaitStatus("LD_PRELOAD")
	c.mustCall("DELETE /v1/kv/e2e/app/ld_preload", "")
	c.setKey("app/word", "two")
	a.awaitFile("starts", "it's\n$one\ntwo\n")
	a.signal(syscall.SIGTERM)
	a.expectExit(128 + int(syscall.SIGKILL))
}

func TestAgentAsProcessOne(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	wrap := needUnshare(t, "--pid", "--kill-child")
	c := startCluster(t, 1)
	c.setKey("app/a", "1")
	// kill -0 succeeds for a zombie. The shutdown outlasts the second that other commands get.
	a := c.newAgent("--check=true", "--", "sh", "-c", `
		test $PPID = 1 || exit 1
		for i in $(seq 20); do orphans="$orphans $(sleep 0.05 >/dev/null & echo $!)"; done
		for pid in $orphans; do while kill -0 $pid 2>/dev/null; do sleep 0.05; done; done
		trap 'echo reaped and forwarded > $DIR/out; kill -TERM $PPID' USR1
		trap 'sleep 1.2; exit 42' TERM
		kill -USR1 $PPID
		while sleep 0.05; do :; done`)
	a.wrap = wrap
	a.start()
	a.expectExit(42)
	a.awaitFile("out", "reaped and forwarded\n")

	brief := c.newAgent("--", "sh", "-c", "exit 9")
	brief.start()
	brief.expectExit(9)
}

// BenchmarkAgent measures the time from sending a write until the file has it, and peak resident memory.
func BenchmarkAgent(b *testing.B) {
	c := startCluster(b, 3)
	for i := range 100 {
		c.setKey(fmt.Sprint("app/key", i), strings.Repeat("v", 100))
	}
	a := c.newAgent("--to=DIR/out", "--copy=DIR/copy")
	a.start()
	a.awaitReady()
	var delays []time.Duration
	for b.Loop() {
		value, sent := fmt.Sprint("change-", len(delays)), time.Now()
		c.setKey("app/changing", value)
		a.awaitText("out", func() string { return a.read("out") }, strings.Contains, value)
		delays = append(delays, time.Since(sent))
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.process().PID()))
	mustSucceed(b, err)
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	_, err = fmt.Sscan(peak, &kib)
	mustSucceed(b, err)
	slices.Sort(delays)
	b.ReportMetric(delays[len(delays)/2].Seconds()*1000, "median-ms")
	b.ReportMetric(slices.Max(delays).Seconds()*1000, "max-ms")
	b.ReportMetric(kib/1024, "peak-MiB")
	if slices.Max(delays) > time.Second || kib >= 25<<10 {
		b.Errorf("slowest change %v, peak %.1f MiB; the targets are 1 s and 25 MiB", slices.Max(delays), kib/1024)
	}
}
