package command

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// groupsAnnotation holds a command's groups of flags, one a line: the title, a colon and the names.
const groupsAnnotation = "flag-groups"

func init() { cobra.AddTemplateFunc("flagSections", flagSections) }

// GroupFlags lists the named flags of cmd under "TITLE Flags:" in its help. Groups keep the order of the calls.
func GroupFlags(cmd *cobra.Command, title string, names ...string) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[groupsAnnotation] += title + ":" + strings.Join(names, " ") + "\n"
}

// ShortenHelp moves the global flags out of each command's help, into the help topic "connection".
func ShortenHelp(root *cobra.Command) {
	root.SetUsageTemplate(strings.NewReplacer(
		"Flags:\n{{.LocalFlags.FlagUsages | trimTrailingWhitespaces}}", "{{flagSections .}}",
		"Global Flags:\n{{.InheritedFlags.FlagUsages | trimTrailingWhitespaces}}",
		"For --endpoint, --output and the other global flags, run: {{.Root.DisplayName}} help connection",
	).Replace(root.UsageTemplate()))
	topic := &cobra.Command{Use: "connection", Short: "Show the flags that every command takes"}
	topic.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		cmd.Print("These flags choose the cluster, the credentials and the output of any command.\n\nGlobal Flags:\n",
			root.PersistentFlags().FlagUsages())
	})
	root.AddCommand(topic)
}

// flagSections formats the help for cmd's flags, group by group. It includes inherited flags, but lists the
// global flags only for the root.
func flagSections(cmd *cobra.Command) string {
	var text strings.Builder
	grouped := map[string]bool{}
	for line := range strings.Lines(cmd.Annotations[groupsAnnotation]) {
		title, names, _ := strings.Cut(line, ":")
		group := &pflag.FlagSet{}
		for name := range strings.FieldsSeq(names) {
			group.AddFlag(cmd.Flag(name))
			grouped[name] = true
		}
		text.WriteString(title + " Flags:\n" + group.FlagUsages() + "\n")
	}
	rest := &pflag.FlagSet{SortFlags: true}
	add := func(f *pflag.Flag) {
		inheritedFromRoot := cmd.HasParent() && cmd.Root().PersistentFlags().Lookup(f.Name) == f
		if !grouped[f.Name] && !inheritedFromRoot {
			rest.AddFlag(f)
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return strings.TrimRight(text.String()+"Flags:\n"+rest.FlagUsages(), " \n")
}
