package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// showUndo prints the rollback that restores the prefix, if any key was deleted.
func (p *pruner) showUndo(cmd *cobra.Command, prefix string) {
	if p.dryRun || p.summary.Deleted == 0 {
		return
	}
	line := fmt.Sprintf("%s rollback %s --to %d", p.spokenName(), shellWord(p.namespace), p.firstRevision-1)
	for _, flag := range []struct{ name, value string }{
		{"prefix", prefix}, {"endpoint", strings.Join(p.endpoints, ",")},
		{"ca", p.tls.CA}, {"cert", p.tls.Certificate}, {"cert-key", p.tls.Key},
	} {
		if cmd.Flags().Changed(flag.name) {
			line += " --" + flag.name + " " + shellWord(flag.value)
		}
	}
	for _, flag := range p.givenFlags("cluster", "namespace", "context", "kubeconfig", "service-account", "client-token-file", "token-file") {
		if flag == cmd.Root().Flag(flag.Name) { // not a subcommand's own flag of that name
			line += " --" + flag.Name + " " + shellWord(flag.Value.String())
		}
	}
	if p.login.admin {
		line += " --admin"
	}
	fmt.Fprintln(p.err, "To undo, run:", line)
}

var plainShellWord = regexp.MustCompile(`^[\w./:,-]+$`)

// shellWord quotes text for a POSIX shell, if it needs quotes.
func shellWord(text string) string {
	if plainShellWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
