//go:build linux

package process

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAgentsOfAGuardedChannelRunOnlyApprovedValues(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	issuer := identitytest.New(t)
	c := startCluster(t, 3, append(tokenFile(t), "--identity-file", issuer.File)...)
	c.setAccess("/v1/access/e2e", &access.Document{Mode: access.Enforced, Rules: []access.Rule{
		{Who: []string{"serviceaccounts:shop"}, May: []access.Right{access.Read}, Keys: []string{""}},
		{Who: []string{"serviceaccount:shop/author"}, May: []access.Right{access.Write}, Keys: []string{""}},
	}})
	c.awaitCall(apiCall{token: adminToken, line: "PUT /v1/channels/e2e/live",
		body: `{"prefix":"app/","steps":["100%"],"bakeMillis":0,"silenceMillis":10000,"approvers":["serviceaccounts:shop"]}`})
	program, err := cliBinary()
	mustSucceed(t, err)
	tokenOf := func(name string) string {
		file := filepath.Join(t.TempDir(), name)
		mustSucceed(t, os.WriteFile(file, []byte(issuer.Token("shop/"+name)), 0o600))
		return "--client-token-file=" + file
	}
	author, approver := c.commandLine(program, tokenOf("author")), c.commandLine(program, tokenOf("approver"))
	start := func(value string, flags ...string) {
		author("", "put", namespace, "app/mode", "--value", value)
		author("", append([]string{"rollout", "start", namespace, "live", "--no-wait"}, flags...)...)
	}
	var agents []agentProcess
	approve := func(runs string) {
		approver("y\n", "rollout", "approve", namespace, "live")
		approver("", "rollout", "wait", namespace, "live", "--timeout=2m")
		for _, a := range agents {
			a.awaitFile("runs", runs)
		}
	}
	leaderWaits := func() {
		await(t, "the leader decides to wait", func() error {
			if a := c.call(c.random(), apiCall{token: adminToken, line: "GET /v1/channels/e2e/live"}); !strings.Contains(a.value,
				`"waiting":"approval"`) {
				return fmt.Errorf("%v", a)
			}
			return nil
		})
	}

	start("unapproved-first")
	for i := range 3 {
		a := c.newAgent("--channel=live", fmt.Sprint("--reader=pod-", i), tokenOf("pod"),
			"--on-change=restart", "--", "sh", "-c", fleetProgram)
		a.start()
		agents = append(agents, a)
	}
	leaderWaits()
	start("first")
	approve("first\n")

	start("unapproved-now", "--now")
	leaderWaits()
	start("unapproved-steps")
	leader := c.awaitLeader(c.nodes)
	leader.kill()
	leader.start()
	leaderWaits()
	start("second")
	author("", "put", namespace, "app/mode", "--value", "unapproved-draft")
	approve("first\nsecond\n")
}
