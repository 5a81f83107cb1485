package cli

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

// sharedFlagMin is the number of commands from which the reference describes a flag only once.
const sharedFlagMin = 5

// TestCommandReference compares docs/reference/commands.md with the command tree. make generate rewrites it.
func TestCommandReference(t *testing.T) {
	const page = "../../docs/reference/commands.md"
	want := reference(rootCommand(&command.Env{Output: command.OutputText, Endpoints: []string{command.DefaultEndpoint}}))
	// Package datadriven defines this flag, for the help and the stories.
	if flag.Lookup("rewrite").Value.String() == "true" {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(page); string(got) != want {
		t.Errorf("%s is stale: run make generate (%v)", page, err)
	}
}

func reference(root *cobra.Command) string {
	// Of several flags with one name, only the most used is shared.
	uses, mostUsed := map[string]int{}, map[string]string{}
	visit(root, func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if uses[f.Name+" "+f.Usage]++; uses[f.Name+" "+f.Usage] > uses[f.Name+" "+mostUsed[f.Name]] {
				mostUsed[f.Name] = f.Usage
			}
		})
	})
	var index, sections strings.Builder
	shared := pflag.NewFlagSet("", pflag.ContinueOnError)
	visit(root, func(cmd *cobra.Command) {
		if cmd == root || cmd.Hidden {
			return
		}
		level := "###"
		if cmd.Parent() == root {
			level = "##"
			fmt.Fprintf(&index, "| [%s](#%[1]s) | %s |\n", cmd.Name(), cmd.Short)
		}
		own, names := pflag.NewFlagSet("", pflag.ContinueOnError), ""
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if uses[f.Name+" "+f.Usage] < sharedFlagMin || mostUsed[f.Name] != f.Usage {
				own.AddFlag(f)
				return
			}
			if names += " --" + f.Name; shared.Lookup(f.Name) == nil {
				shared.AddFlag(f)
			}
		})
		flags := own.FlagUsages()
		if names != "" {
			flags += "     " + names + ": see Shared flags"
		}
		usage := strings.TrimSuffix(cmd.UseLine(), " [flags]")
		if len(cmd.Aliases) > 0 {
			usage += "    (alias: " + strings.Join(cmd.Aliases, ", ") + ")"
		}
		if cmd.HasSubCommands() {
			usage += " COMMAND"
		}
		fmt.Fprintf(&sections, "\n%s %s\n\n%s", level, strings.TrimPrefix(cmd.CommandPath(), "conclave "),
			block(usage, cmp.Or(cmd.Long, cmd.Short+"."), cmd.Example, flags))
	})
	return "# Commands\n\n`make generate` writes this page from the help texts.\n\n" + block(root.Long) +
		"\n| command | purpose |\n|---|---|\n" + index.String() +
		"\n## Global flags\n\n" + block(root.PersistentFlags().FlagUsages()) +
		"\n## Shared flags\n\n" + block(shared.FlagUsages()) + sections.String()
}

// block joins the paragraphs that aren't empty in a code block.
func block(paragraphs ...string) string {
	var kept []string
	for _, text := range paragraphs {
		if text != "" {
			kept = append(kept, strings.TrimRight(text, "\n"))
		}
	}
	return "```text\n" + strings.Join(kept, "\n\n") + "\n```\n"
}
