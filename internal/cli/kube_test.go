//go:build unix

package cli

import (
	"encoding/base64"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

// kubectlScript stands in for kubectl. TestKube uses the real one.
const kubectlScript = `#!/bin/sh
echo "$*" >> calls
item='{"metadata":{"name":"cfg","namespace":"shop"},"spec":{"replicas":2,"tls":{"mode":"Disabled"}}}'
case "$*" in
*"$DENY"*) echo 'Error from server (Forbidden): things "x" is forbidden: User "u" cannot get resource "things" in API group "" in the namespace "shop"' >&2; exit 1 ;;
*=empty*) echo '{"items":[]}' ;;
*=crowded*) echo "{\"items\":[$item,$item]}" ;;
*conclave.dev/cfg*) echo "$item" ;;
*conclave.dev*) echo "{\"items\":[$item]}" ;;
*current-context) echo prod ;;
*secret/cfg-admin*) echo "$SECRET" ;;
*"=web create token --audience=cfg.shop.svc --duration=10m0s app") cat app ;;
*--context=prod*pod/cfg-1*)
  echo $$ >> pids
  printf 'Forwarding from %s -> %s\n' "$NODE" 8400 "$NODE" 8402
  exec sleep 120 ;;
*) echo 'error: pod is not running' >&2; exit 1 ;;
esac
`

func TestClusterThroughKubectl(t *testing.T) {
	g := newAPIFixture(t)
	g.want("access mode enforced", "", 0, "")
	g.save("kubectl", kubectlScript)
	dir, _ := os.Getwd()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("NODE", strings.TrimPrefix(g.server.URL, "http://"))
	t.Setenv("SECRET", base64.StdEncoding.EncodeToString([]byte(fixtureAdminToken+"\n")))
	for _, test := range []struct {
		line, deny string
		status     int
		says       string
	}{
		{"whoami -n shop", "none", 0, "admin"},
		{"whoami --cluster cfg --service-account web/app", "secret", 0, "token:app"},
		{"whoami --cluster cfg --client-token-file app", "none", 0, "token:app"},
		{"get pay k --cluster cfg", "secret", exitDenied, "Pass --service-account"},
		{"members list --cluster cfg", "secret", exitDenied,
			`user "u" needs a Role with get on things "x" in namespace shop`},
		{"status --cluster cfg", "port-forward", exitDenied, "needs a Role"},
		{"whoami --service-account /app", "none", exitFailure, "not a ServiceAccount"},
		{"status -n empty", "none", exitFailure, "no RaftCluster"},
		{"status -n crowded", "none", exitFailure, "choose one with --cluster"},
		{"status --cluster cfg --endpoint " + g.server.URL, "none", exitUsage, "not both"},
		{"status --cluster cfg --service-account=", "none", exitUsage, "is empty"},
		{"members list --service-account app", "none", exitUsage, "needs the admin token"},
	} {
		t.Setenv("DENY", test.deny)
		g.want(test.line, "", test.status, test.says)
	}
	forwards := func() (pids []int) {
		for text := range strings.FieldsSeq(g.load("pids")) {
			if pid, _ := strconv.Atoi(text); syscall.Kill(pid, 0) == nil {
				pids = append(pids, pid)
			}
		}
		return pids
	}
	started := strings.Count(g.load("pids"), "\n")
	next, stop := g.start("console --print-url --cluster cfg")
	proxy, _, _ := strings.Cut(next(), "/console/")
	if pids := forwards(); len(pids) != 1 || syscall.Kill(pids[0], syscall.SIGTERM) != nil {
		t.Fatalf("port-forwards: %v", pids)
	}
	g.eventually("a new port-forward", func() bool {
		g.server.CloseClientConnections()
		g.want("whoami --timeout 1m --endpoint "+proxy+asApp, "", 0, "token:app")
		return strings.Count(g.load("pids"), "\n") == started+2
	})
	stop()
	if pids, calls := forwards(), g.load("calls"); len(pids) > 0 || strings.Contains(calls, fixtureAdminToken) {
		t.Errorf("left %v after:\n%s", pids, calls)
	}
}

func TestPluginPrefersAConfiguredOrLocalNode(t *testing.T) {
	g := newAPIFixture(t)
	env := &command.Env{Program: g.program("", t.Output(), t.Output())}
	env.Name = "kubectl-conclave"
	check := func(variable string, want bool) {
		t.Helper()
		if got, err := command.UsesKube(env, "endpoint", variable, []string{g.server.URL}); got != want || err != nil {
			t.Errorf("uses Kubernetes: %t, %v", got, err)
		}
	}
	check("UNSET", false)
	g.server.Close()
	check("UNSET", true)
	check("CONCLAVE_ENDPOINT", false)
}
