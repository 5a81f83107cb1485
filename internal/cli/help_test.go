package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

// TestHelp compares the help of every command with testdata/help. -rewrite updates that file.
func TestHelp(t *testing.T) {
	env := &command.Env{
		Program:   command.Program{Name: "conclave"},
		Output:    command.OutputText,
		Endpoints: []string{command.DefaultEndpoint},
	}
	undocumented := map[string]bool{}
	visit(rootCommand(env), func(cmd *cobra.Command) { undocumented[cmd.CommandPath()] = true })
	datadriven.RunTest(t, "testdata/help", func(t *testing.T, d *datadriven.TestData) string {
		var out, complaints bytes.Buffer
		p := command.Program{Name: "conclave", Getenv: func(string) string { return "" }, Stdout: &out, Stderr: &complaints}
		args := strings.Fields(d.Input)
		if status := run(t.Context(), p, append(args, "--help")); status != exitOK {
			t.Errorf("%s: %s --help: status %d", d.Pos, d.Input, status)
		}
		delete(undocumented, strings.Join(append([]string{"conclave"}, args...), " "))
		return out.String() + complaints.String()
	})
	for path := range undocumented {
		t.Errorf("testdata/help lacks %s", path)
	}
}

// visit calls do for cmd and all its subcommands. It skips help topics.
func visit(cmd *cobra.Command, do func(*cobra.Command)) {
	do(cmd)
	for _, child := range cmd.Commands() {
		if child.Name() != "connection" {
			visit(child, do)
		}
	}
}

func TestTheHelpOfEveryCommandHasAnExample(t *testing.T) {
	env := &command.Env{Program: command.Program{Name: "conclave"}, Output: command.OutputText}
	visit(rootCommand(env), func(cmd *cobra.Command) {
		words := strings.Join(strings.Fields(cmd.Example), " ") + " "
		if !strings.Contains(words, cmd.CommandPath()+" ") {
			t.Errorf("%s: no example calls it: %q", cmd.CommandPath(), cmd.Example)
		}
	})
}
