//go:build linux

package process

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	compat "github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAccessIsAdoptedAfterAnUpgradeWithoutARefusal(t *testing.T) {
	tier.Long(t)
	released, issuer, flags := releasedNode(t), identitytest.New(t), tokenFile(t)
	c := newCluster(t, 3, flags...)
	oldCLI, cli := c.commandLine(compat.UpgradeBase().Program(t, "conclave")),
		c.commandLine(buildCLI(t), "--client-token-file", flags[1])
	current := nodeBinary(t)
	for _, n := range c.nodes {
		n.program = released
	}
	c.start()
	c.awaitReady()
	for _, key := range []string{"db/url", "public/banner", "private/key"} {
		oldCLI("", "put", "pay", key, "--value", secretValue)
	}
	c.awaitAgreement()
	podToken := issuer.Token("shop/checkout")
	apps := &applications{cluster: c}
	defer apps.stop()
	apps.add("", "GET /v1/kv/pay/public/banner")
	apps.add(podToken, "GET /v1/kv/pay/db/url", "GET /v1/keys/pay?prefix=db/", "GET /v1/kv/pay/db/url?consistency=local")
	apps.add("token-of-some-proxy", "GET /v1/keys/legacy")

	l := startLoad(t, c, requestTimeout)
	for _, n := range c.nodes {
		l.keyGeneration.Add(1)
		l.awaitWrites(tier.Size(50, 1000))
		n.stop()
		n.program, n.args = current, append(n.args, "--identity-file", issuer.File)
		n.start()
		n.awaitReady()
		apps.awaitPasses()
	}
	l.finish(t)
	if strings.Contains(c.logs(), `"audit":true`) {
		t.Error("the upgrade alone wrote audit lines")
	}

	ciToken := strings.TrimSpace(cli("", "access", "token", "create", "ci", "--for", "1h"))
	apps.add(ciToken, "PUT /v1/kv/pay/db/url", "PUT /v1/kv/pay/app.conf")
	// Never suggested.
	cli(`{"rules": [{"who": ["anonymous"], "may": ["read"], "keys": ["public/"]}]}`, "access", "set", "pay", "-")
	cli("", "access", "mode", "pay", "report")
	apps.awaitPasses()
	rules := cli(c.logs(), "access", "suggest", "pay")
	cli(rules, "access", "set", "pay", "-")
	cli("", "access", "mode", "pay", "enforced")
	apps.awaitPasses()
	if got := oldCLI("", "get", "pay", "public/banner"); strings.TrimSpace(got) != secretValue {
		t.Errorf("the released client read %q", got)
	}
	apps.stop()
	for token, line := range map[string]string{
		"":       "GET /v1/kv/pay/db/url",
		podToken: "PUT /v1/kv/pay/db/url",
		ciToken:  "PUT /v1/kv/pay/private/key",
	} {
		if a := c.awaitCall(apiCall{token: token, line: line}); !a.denied() {
			t.Errorf("%s: %v under the rules %s", line, a, rules)
		}
	}
	c.expectSameStateHash()
	c.expectNoSecretsInLogs(podToken, ciToken, "token-of-some-proxy")
	t.Logf("EVIDENCE upgrade, report, suggest, enforce: %d requests of applications, none refused; during the upgrade also %s",
		apps.served.Load(), l.recorder.summary())
}

// applications repeat fixed requests. Any 4xx fails the test.
type applications struct {
	*cluster
	loopGroup
	passes []*atomic.Int64
	served atomic.Int64
}

func (a *applications) add(token string, lines ...string) {
	passes := new(atomic.Int64)
	a.passes = append(a.passes, passes)
	a.repeat(func(context.Context) bool {
		for _, line := range lines {
			call := apiCall{token: token, line: line}
			if strings.HasPrefix(line, "PUT") {
				call.body = secretValue
			}
			if got := a.call(a.random(), call); got.status/100 == 4 {
				a.t.Errorf("%s: %v", line, got)
				return false
			} else if !got.served() { // The member is restarting.
				return true
			}
			a.served.Add(1)
		}
		passes.Add(1)
		return true
	})
}

// awaitPasses waits until each application has repeated all its requests.
func (a *applications) awaitPasses() {
	a.t.Helper()
	var before []int
	for _, passes := range a.passes {
		before = append(before, int(passes.Load()))
	}
	for i, passes := range a.passes {
		a.awaitCount(fmt.Sprint("application ", i, " is served"), passes.Load, before[i]+tier.Size(10, 200))
	}
}

func buildCLI(t *testing.T) string { return harness.Program(t, "conclave") }

// commandLine returns a function that runs a client program and returns its output. The endpoint is the first
// node, unless flags name others.
func (c *cluster) commandLine(program string, flags ...string) func(input string, args ...string) string {
	return func(input string, args ...string) string {
		c.t.Helper()
		var stderr strings.Builder
		command := exec.Command(program, append(append(args, "--endpoint", "http://"+c.nodes[0].http), flags...)...)
		command.Stdin, command.Stderr = strings.NewReader(input), &stderr
		out, err := command.Output()
		if err != nil {
			c.t.Fatalf("conclave %s: %v\n%s", args, err, &stderr)
		}
		return string(out)
	}
}

func TestAccessPageExamplesRun(t *testing.T) {
	runInParallel(t)
	flags := append(tokenFile(t), "--initial-access-mode", "enforced")
	c := startCluster(t, 1, flags...)
	shell := exec.Command("sh", "-exc", strings.Join(shellExamples(t, "../../../docs/access.md"), "\n"))
	shell.Dir = t.TempDir()
	shell.Env = []string{
		"PATH=" + filepath.Dir(buildCLI(t)), "CONCLAVE_ENDPOINT=http://" + c.nodes[0].http,
		"CONCLAVE_CLIENT_TOKEN_FILE=" + flags[1],
	}
	if out, err := shell.CombinedOutput(); err != nil || !strings.Contains(string(out), "token:ci") {
		t.Errorf("%v\n%s", err, out)
	}
}
