//go:build linux

package process

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAgentAndCommandsReadWithoutQuorum(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c := startCluster(t, 3)
	c.setKey("app/size", "small")
	c.awaitAgreement()
	each(c.nodes[1:], (*node).kill)

	var agents []agentProcess
	for _, flag := range []string{"--stale-if-error=1h", "--consistency=local"} {
		a := c.newAgent("--template=DIR/template", "--to=DIR/out", flag)
		a.write("template", `{{.size}} {{.Files.Get "size"}}`)
		a.start()
		a.awaitFile("out", "small small")
		a.awaitStatus(`"from":"local"`)
		agents = append(agents, a)
	}

	agents[0].write("schema.json", `{"required": ["size"]}`)
	for line, want := range map[string]string{
		"get e2e app/size --stale-if-error=1h":                              "warning: no quorum confirmed",
		"render e2e --prefix=app/ --stale-if-error=1h --schema=schema.json": "warning: no quorum confirmed",
		"get e2e app/size": "--consistency local",
		"export e2e":       "--consistency local",
	} {
		args := append(strings.Fields(line), "--endpoint=http://"+c.nodes[0].http)
		command := exec.CommandContext(t.Context(), agents[0].program, args...)
		command.Dir = agents[0].dir
		output, err := command.CombinedOutput()
		wantSuccess := strings.Contains(line, "--stale-if-error")
		if (err == nil) != wantSuccess || !strings.Contains(string(output), want) {
			t.Errorf("conclave %s = %q, %v; want %q, and success: %v", line, output, err, want, wantSuccess)
		}
	}

	each(c.nodes[1:], (*node).start)
	for _, a := range agents {
		a.awaitStatus(`"from":"store"`)
	}
}
