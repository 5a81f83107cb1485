//go:build linux

package process

import (
	"path/filepath"
	"testing"

	compat "github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestReleasedCommandLineAndAgentWorkWithNewMembers(t *testing.T) {
	tier.CI(t)
	token := tokenFile(t)
	c := startCluster(t, 3, token...)
	program := compat.UpgradeBase().Program(t, "conclave")
	conclave := c.commandLine(program, token...)
	conclave("pool: 8\n", "put", namespace, "app/db.yaml", "-", "--type", "application/yaml")
	conclave("", "channel", "set", namespace, "live", "--prefix", "app/")
	conclave("", "rollout", "start", namespace, "live")
	agent := c.newAgent("--channel=live", "--reader=pod-0", "--to=DIR/out", "--template=DIR/template")
	agent.program = program
	agent.write("template", `{{.Files.Get "db.yaml"}}`)
	agent.start()
	agent.awaitFile("out", "pool: 8\n")
	c.nodes[0].awaitReaders(`"name":"pod-0","state":"accepted"`)

	conclave("pool: 9\n", "put", namespace, "app/db.yaml", "-")
	conclave("", "rollout", "start", namespace, "live", "--now")
	agent.awaitFile("out", "pool: 9\n")
	conclave("", "rollout", "undo", namespace, "live", "--reason", "latency rose")
	agent.awaitFile("out", "pool: 8\n")

	for _, read := range []struct {
		want string
		args []string
	}{
		{"pool: 9", []string{"get", namespace, "app/db.yaml"}},
		{"app/db.yaml", []string{"list", namespace}},
		{"application/yaml", []string{"history", namespace, "app/db.yaml", "--output", "json"}},
		{"latency rose", []string{"log"}},
		{"8", []string{"render", namespace, "--prefix", "app/", "--channel", "live"}},
		{"pod-0", []string{"readers", "list"}},
		{"reachable", []string{"status"}},
	} {
		wantOutput(t, conclave("", read.args...), read.want)
	}
	cli := backupCLI{t: t, cluster: c, program: program}
	cli.expect(0, "Voter", "members", "list")
	cli.expect(0, "saved", "backup", "save", t.TempDir()+"/")
}

func TestReleasedGoExampleWorksWithNewMembers(t *testing.T) {
	tier.CI(t)
	reader := filepath.Join(t.TempDir(), "reader")
	runBuild(t, "go", "build", "-C", compat.UpgradeBase().Source(t), "-buildvcs=false", "-o", reader, "./examples/go")
	expectCommandsFollowRollouts(t, []exampleProgram{{"go", []string{reader}}})
}
