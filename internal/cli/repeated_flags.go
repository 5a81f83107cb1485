package cli

import (
	"errors"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/repeatedflag"
)

// checkRepeatedFlags warns of each flag that has dropped a value. If the command has --strict, that is an error.
func checkRepeatedFlags(env *command.Env, guard *repeatedflag.Guard) error {
	advice := map[string]string{"profile": repeatedflag.UseCommas, "kind": repeatedflag.UseCommas}
	if env.Cmd.Flag("overlay") != nil {
		advice["prefix"] = "to merge several, give the first as --prefix and the others as --overlay"
	} else if env.Cmd.Flag("layer") != nil {
		advice["prefix"] = "to roll out several folders, give each as --layer"
	}
	warnings := guard.Warnings(advice)
	for _, warning := range warnings {
		env.Warnf("%s", warning)
	}
	if len(warnings) > 0 && env.IsStrict() {
		return errors.New("nothing was done: give each of these flags once, or omit --strict")
	}
	return nil
}
