package cli

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

func TestEveryCommandIsInAHelpGroup(t *testing.T) {
	for _, cmd := range rootCommand(&command.Env{}).Commands() {
		if cmd.GroupID == "" && cmd.Name() != "connection" && cmd.Name() != "version" {
			t.Errorf("%s has no group; add it in addCommands", cmd.Name())
		}
	}
}

func TestCommonVerbsAndOldNamesFindTheSameCommand(t *testing.T) {
	root := rootCommand(&command.Env{})
	for verb, old := range map[string]string{
		"set": "put", "release create": "release make", "schema set": "schema put",
		"access token delete": "access token remove",
		"settings delete":     "settings reset", "members create": "members add",
		"members delete": "members remove", "backup create": "backup save",
	} {
		a, restA, _ := root.Find(words(verb))
		b, restB, _ := root.Find(words(old))
		if a != b || len(restA)+len(restB) > 0 {
			t.Errorf("%q runs %q, and %q runs %q", verb, a.CommandPath(), old, b.CommandPath())
		}
	}
}
