package rollouts

import (
	"context"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// A write changes the live keys, but the readers of a channel get a release, which is a fixed copy of the keys.
// So the write is pending for that channel until a rollout. Nodes name such channels in their responses, and
// this file shows the user how to roll the write out.

// NotePending prints a note for each channel whose readers don't have the command's write yet, with the command
// that rolls it out.
func NotePending(env *command.Env) {
	pending := env.TakePending()
	if len(pending) == 0 {
		return
	}
	c, err := env.Open()
	if err == nil {
		defer c.Close()
	}
	for _, p := range pending {
		line := rolloutLine(env, p, "start")
		if err == nil { // Both need a connection. Without one, rollout start warns the user later.
			WarnOfWithdrawn(env, c, p)
			line += checksHint(env, c, p)
		}
		notePending(env, p, "To roll it out, run: "+line)
	}
}

// NotePendingRollback replaces NotePending after a revert or rollback. It suggests the quickest way to get the
// restored values to the readers.
func NotePendingRollback(ctx context.Context, env *command.Env, c *client.Client) {
	for _, p := range env.TakePending() {
		notePending(env, p, rollbackHint(ctx, env, c, p))
	}
}

// notePending prints the note for one channel. If a ConfigSet manages the written keys, it will revert the
// write, so the note points to the ConfigSet's source instead of giving remedy.
func notePending(env *command.Env, p command.Pending, remedy string) {
	if env.HasWarned(client.WarningManaged) {
		remedy = "Make the change in git, or wherever the ConfigSet comes from."
	}
	env.Notef("the readers of channel %s don't have this change yet. %s", p.Channel, remedy)
}

func rolloutLine(env *command.Env, p command.Pending, action string) string {
	return fmt.Sprintf("%s rollout %s %s", env.ProgramName(), action, targetOf(p).arguments(env))
}

// CheckAdvice shows the user how to complete the flags of BlankCheckFlags.
const CheckAdvice = "Put each check's command after its =. " +
	"Omit --check with --now, or if something else runs the check."

// BlankCheckFlags returns a flag such as " --check smoke=" for each check of a channel, for a suggested rollout
// start. The channel's policy has only the checks' names, so the user must add the commands. There is no
// placeholder, because rollout start would run a forgotten placeholder, whereas it rejects an empty command.
func BlankCheckFlags(channel *client.Channel) string {
	var flags strings.Builder
	for _, check := range channel.Policy.Checks {
		flags.WriteString(" --check " + command.ShellWord(check) + "=")
	}
	return flags.String()
}

// checksHint returns the channel's --check flags, and a line that explains them. It returns "" if the channel
// has no checks or can't be read.
func checksHint(env *command.Env, c *client.Client, p command.Pending) string {
	ctx, cancel := context.WithTimeout(env.Cmd.Context(), optionalReadTimeout)
	defer cancel()
	channel, err := targetOf(p).read(ctx, c)
	if err != nil || len(channel.Policy.Checks) == 0 {
		return ""
	}
	return BlankCheckFlags(channel) + "\n" + CheckAdvice
}

// rollbackHint suggests the command that gets the live keys to a channel's readers. The readers have already run
// the stable release and the previous one. So if either equals the live keys, they can return to it at once.
// Otherwise the live keys may hold untested changes, and need an ordinary rollout.
func rollbackHint(ctx context.Context, env *command.Env, c *client.Client, p command.Pending) string {
	channel, err := targetOf(p).read(ctx, c)
	if err != nil || channel.Rollout == nil {
		return ordinaryRolloutHint(env, c, p) // There is no known release to return to.
	}
	if channel.Held != "" {
		// A held channel serves nothing until a rollout with --now.
		WarnOfWithdrawn(env, c, p)
		return "The channel is held. To serve the live keys, run: " + rolloutLine(env, p, "start") + " --now"
	}

	state := channel.Rollout.State
	if state == client.RolloutRunning && equalsLiveKeys(ctx, c, p.Namespace, channel, channel.Stable) {
		return "The stable release has these values. To return to it, run: " + rolloutLine(env, p, "withdraw")
	}
	if equalsLiveKeys(ctx, c, p.Namespace, channel, channel.Previous) {
		line := rolloutLine(env, p, "undo")
		if state != client.RolloutCompleted {
			// "rollout undo" works only directly after a completed rollout, so name the release instead.
			line = rolloutLine(env, p, "start") + " --now --release " + channel.Previous
		}
		return "The previous release has these values. To return to it, run: " + line
	}
	return ordinaryRolloutHint(env, c, p)
}

// equalsLiveKeys reports whether a release, which may be "" for no release, equals the live keys of a channel.
func equalsLiveKeys(
	ctx context.Context, c *client.Client, namespace string, channel *client.Channel, release string,
) bool {
	if release == "" {
		return false
	}
	for _, prefix := range channel.Policy.Prefixes() {
		options := client.DiffOptions{Prefix: prefix, FromRelease: release}
		for range c.Diff(ctx, namespace, options) { // An error counts as a difference.
			return false
		}
	}
	return true
}

// ordinaryRolloutHint suggests "rollout start", and warns if that would bring back a withdrawn change.
func ordinaryRolloutHint(env *command.Env, c *client.Client, p command.Pending) string {
	line := rolloutLine(env, p, "start") + checksHint(env, c, p)
	bringsBackWithdrawn := WarnOfWithdrawn(env, c, p)
	if bringsBackWithdrawn { // Don't suggest --now, which would give that change to every reader.
		return "To roll it out, run: " + line
	}
	return "To roll it out, run this, with --now to skip the steps: " + line
}
