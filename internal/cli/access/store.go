package access

import (
	"cmp"
	"fmt"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// confirmStoreMode asks before a document enforces access in the whole store, since
// NAMESPACE may just have been forgotten. Scripts aren't asked.
func confirmStoreMode(env *command.Env, d *access.Document, file string) error {
	if access.Stricter(d.Mode, d.MinimumMode) != access.Enforced || file == "-" || !command.IsTerminal(env.Stdin) {
		return nil
	}
	return env.Ask(fmt.Sprintf("Without NAMESPACE, %s enforces access rules in the whole store. Continue?", file))
}

// warnOfStoreMode reports each mode of the store that d raises, with the command that
// restores it.
func warnOfStoreMode(env *command.Env, before *client.AccessState, d *access.Document) {
	warnIfRaised := func(oldMode, newMode access.Mode, scope, flag string) {
		oldMode = cmp.Or(oldMode, access.Open)
		if access.Stricter(oldMode, newMode) != oldMode {
			env.Warnf("without NAMESPACE, mode %s applies to %s; to go back, run: %s access mode %s%s%s",
				newMode, scope, env.ProgramName(), oldMode, flag, command.ConnectionFlags(env))
		}
	}
	warnIfRaised(before.Document.Mode, d.Mode, "every namespace that has no mode of its own", "")
	warnIfRaised(before.Document.MinimumMode, d.MinimumMode, "every namespace", " --minimum")
}
