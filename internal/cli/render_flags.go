package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// documentFlags declares the flags with which render and agent select a document. cmd must already have
// --format. Call collect after parsing, to copy the repeatable flags into o.
func documentFlags(env *command.Env, cmd *cobra.Command, o *client.RenderOptions, formats ...string) (collect func()) {
	flags := cmd.Flags()
	flags.StringVar(&o.Prefix, "prefix", "", "only keys with this prefix")
	overlays := flags.StringArray("overlay", nil, "merge this `prefix` over --prefix; repeat for up to 8, later ones win")
	keys := flags.StringArray("key", nil, "take this stored `file`, merged across the layers; repeat for up to 8, later ones win")
	optional := flags.StringArray("optional", nil,
		"`name` of an --overlay or --key that may be absent; repeat for each; env CONCLAVE_OPTIONAL, comma-separated")
	flags.StringVar(&o.Profile, "profile", "", "Spring `profiles` that select the documents of a YAML file, such as prod,eu")
	flags.StringVar(&o.Separator, "separator", "", "with --key, join the levels of a variable's name with this `text` (default _)")
	flags.StringVar((*string)(&o.Names), "names", "", "letter case of variable names: upper (default) or keep")
	formats = append([]string{"json", "yaml", "env", "dotenv", "env-file", "properties", "toml"}, formats...)
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	command.CompleteFlag(cmd, "overlay", env.CompletePrefix)
	command.CompleteFlag(cmd, "names",
		cobra.FixedCompletions([]string{"upper", "keep"}, cobra.ShellCompDirectiveNoFileComp))
	command.CompleteFlag(cmd, "format", cobra.FixedCompletions(formats, cobra.ShellCompDirectiveNoFileComp))
	return func() {
		o.Overlays, o.Keys = client.Overlay(*overlays...), client.Keys(*keys...)
		names := *optional
		if list := env.Getenv("CONCLAVE_OPTIONAL"); len(names) == 0 && list != "" {
			for name := range strings.SplitSeq(list, ",") {
				names = append(names, strings.TrimSpace(name))
			}
		}
		o.Optional = client.Optional(names...)
	}
}
