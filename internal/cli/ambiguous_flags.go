package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/internal/system/repeatedflag"
)

// This file refuses the flags that the parser would accept with another meaning than the user's.

// overridableFlags names the flags of single commands that say how to connect, how long to wait or what to print.
var overridableFlags = []string{
	"ops", "token", "token-file", "s3-endpoint", "s3-region", "s3-ca", "provider-ca", "listen",
	"wait", "retry-for", "grace", "settle", "spread", "probe-interval", "probe-grace", "bake", "silence", "accept-timeout",
}

// isOverridable reports whether a later value of a flag may replace an earlier one, as when a wrapper script sets a
// default. The other flags select or carry data.
func isOverridable(cmd *cobra.Command, name string) bool {
	isOutputFormat := name == "format" && cmd.Name() != "import"
	isGlobal := cmd.Root().PersistentFlags().Lookup(name) != nil
	return isGlobal || isOutputFormat || slices.Contains(overridableFlags, name) || cmd.Flag(name).Value.Type() == "bool"
}

// checkRepeatedFlags refuses two different values for a flag that selects or carries data.
func checkRepeatedFlags(cmd *cobra.Command, guard *repeatedflag.Guard) error {
	advice := map[string]string{"profile": repeatedflag.UseCommas, "kind": repeatedflag.UseCommas}
	if cmd.Flag("overlay") != nil {
		advice["prefix"] = "to merge several, give the first as --prefix and the others as --overlay"
	} else if cmd.Flag("layer") != nil {
		advice["prefix"] = "to roll out several folders, give each as --layer"
	}
	for _, name := range guard.Repeated() {
		if !isOverridable(cmd, name) {
			return fmt.Errorf("--%s is given more than once, with different values; %s", name,
				cmp.Or(advice[name], "give it once"))
		}
	}
	return nil
}

// checkSwallowedFlags refuses a flag that has taken the next flag as its value. That happens to
// "--value $NEW --dry-run" if the variable is unset.
func checkSwallowedFlags(cmd *cobra.Command, args []string) error {
	for i := 0; i+1 < len(args) && args[i] != "--"; i++ {
		flag := flagOf(cmd, args[i])
		if flag == nil || flag.NoOptDefVal != "" || strings.Contains(args[i], "=") {
			continue
		}
		i++ // This word is the flag's value.
		if next := flagOf(cmd, args[i]); next != nil {
			return fmt.Errorf("--%s has no value, because the flag --%s follows it; if that is the value, join the two with =",
				flag.Name, next.Name)
		}
	}
	return nil
}

// flagOf returns the flag that a word such as -o, --dry-run or --type=text names, or nil.
func flagOf(cmd *cobra.Command, word string) *pflag.Flag {
	word, _, _ = strings.Cut(word, "=")
	if name, isLong := strings.CutPrefix(word, "--"); isLong {
		return cmd.Flag(name)
	}
	if len(word) == 2 && word[0] == '-' {
		return cmd.Flags().ShorthandLookup(word[1:])
	}
	return nil
}
