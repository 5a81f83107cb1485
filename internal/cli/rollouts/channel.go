package rollouts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// ChannelCommand returns the channel commands.
func ChannelCommand(env *command.Env) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "channel",
		Short: "Manage channels, which choose each reader's release",
		Long: `Manage channels. A channel names the release that the readers of a prefix get, and says how
a rollout moves them to another. Read it with --channel. Channels need feature level 5.`,
		Example: `  conclave channel set pay live --prefix app/ --steps 1,10%,50%,100% --bake 5m
  conclave rollout start pay live`,
	}, channelSetCommand(env), channelListCommand(env), channelGetCommand(env), channelDeleteCommand(env))
}

// channelTarget names the channel of a command.
type channelTarget struct{ namespace, name, prefix string }

func (t *channelTarget) addFlag(env *command.Env, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&t.prefix, "prefix", "", "only channels within this prefix; needed if your rights cover only a prefix")
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	return cmd
}

func (t *channelTarget) read(ctx context.Context, c *client.Client) (*client.Channel, error) {
	return c.Channel(ctx, t.namespace, t.name, client.ChannelOptions{Prefix: t.prefix})
}

func (t *channelTarget) write() client.ChannelWriteOptions {
	return client.ChannelWriteOptions{Prefix: t.prefix}
}

// show prints the channel that get returns.
func (t *channelTarget) show(ctx context.Context, env *command.Env, get func(context.Context, *client.Client) (*client.Channel, error), text func(*client.Channel) string) error {
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	channel, err := get(ctx, c)
	if err != nil {
		return err
	}
	return env.ShowLine(channel, text(channel))
}

type channelSetOptions struct {
	channelTarget
	steps, checks, reporters []string
	approvers                []string
	bake, accept, silence    time.Duration
	tolerance                string
}

func channelSetCommand(env *command.Env) *cobra.Command {
	var opts channelSetOptions
	cmd := &cobra.Command{
		Use:   "set NAMESPACE CHANNEL",
		Short: "Create a channel or change its policy",
		Long: `Create a channel or change its policy, and print the channel's revision. An omitted flag keeps
its value; the defaults apply to a new channel. A running rollout keeps its steps, and
follows the rest of the new policy. A new channel serves nothing until its first "rollout start".

With --approvers, no reader gets a release before a second person has run "rollout approve".
The namespace must have the mode enforced. To set approvers, and to change or delete such a
channel, you need the right access.`,
		Example: "  conclave channel set pay live --prefix app/\n  conclave channel set pay live --bake 10m --check errors\n  conclave channel set pay live --approvers group:pay",
		RunE:    command.RunE(env, runChannelSet, &opts, &opts.namespace, &opts.name),
	}
	flags := cmd.Flags()
	flags.StringVar(&opts.prefix, "prefix", "", "the prefix that contains every layer of the channel's readers")
	flags.StringSliceVar(&opts.steps, "steps", []string{"1", "10%", "50%", "100%"}, "growing shares of the readers; 1 is one reader")
	flags.DurationVar(&opts.bake, "bake", 5*time.Minute, "how long a step lasts after its readers have accepted")
	flags.DurationVar(&opts.accept, "accept-timeout", 5*time.Minute, "how long a step waits for its readers to accept")
	flags.DurationVar(&opts.silence, "silence", 75*time.Second, "how long a reader or check may send nothing before it counts as failed")
	flags.StringVar(&opts.tolerance, "tolerance", "1%", "the `share` of a step's readers that may fail, rounded down")
	flags.StringSliceVar(&opts.checks, "check", nil, "`names` of the checks that must pass in every step; '' for none")
	flags.StringSliceVar(&opts.reporters, "reporter", nil, "count only the reports of these `subjects`; '' for everyone")
	flags.StringSliceVar(&opts.approvers, "approvers", nil, "one of these `subjects` must approve each rollout; '' for no approval")
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	return cmd
}

func runChannelSet(ctx context.Context, env *command.Env, opts *channelSetOptions) error {
	tolerance, err := strconv.ParseUint(strings.TrimSuffix(opts.tolerance, "%"), 10, 8)
	if err != nil || tolerance != 0 && !strings.HasSuffix(opts.tolerance, "%") {
		return fmt.Errorf("--tolerance is %q; use a whole percentage such as 5%%", opts.tolerance)
	}
	if min(opts.bake, opts.accept, opts.silence) < 0 {
		return errors.New("--bake, --accept-timeout and --silence can't be negative")
	}
	if env.Changed("steps") && len(opts.steps) == 0 {
		return errors.New("--steps is empty; list at least one, as in 1,10%,100%")
	}
	return opts.show(ctx, env, func(ctx context.Context, c *client.Client) (*client.Channel, error) {
		old, err := opts.read(ctx, c)
		if errors.Is(err, client.CodeNoChannel) {
			old = &client.Channel{}
			env.WarnIfCut(ctx, c, opts.namespace, opts.prefix, client.ReadOptions{})
		} else if err != nil {
			return nil, err
		}
		p := old.Policy
		for flag, set := range map[string]func(){
			"prefix":         func() { p.Prefix = opts.prefix },
			"steps":          func() { p.Steps = opts.steps },
			"bake":           func() { p.BakeMillis = new(opts.bake.Milliseconds()) },
			"accept-timeout": func() { p.TimeoutMillis = new(opts.accept.Milliseconds()) },
			"silence":        func() { p.SilenceMillis = new(opts.silence.Milliseconds()) },
			"tolerance":      func() { p.TolerancePercent = new(int(tolerance)) },
			"check":          func() { p.Checks = opts.checks },
			"reporter":       func() { p.Reporters = opts.reporters },
			"approvers":      func() { p.Approvers = opts.approvers },
		} {
			if env.Changed(flag) {
				set()
			}
		}
		return c.SetChannel(ctx, opts.namespace, opts.name, p, client.ChannelWriteOptions{IfRevision: old.Revision})
	}, func(channel *client.Channel) string { return strconv.FormatUint(channel.Revision, 10) })
}

func channelListCommand(env *command.Env) *cobra.Command {
	var opts channelTarget
	return opts.addFlag(env, &cobra.Command{
		Use:     "list NAMESPACE",
		Short:   "List the channels of a namespace",
		Long:    `List channels by name, each with its stable release, its running or last rollout, and its failing readers.`,
		Example: "  conclave channel list pay",
		RunE:    command.RunE(env, runChannelList, &opts, &opts.namespace),
	})
}

func runChannelList(ctx context.Context, env *command.Env, opts *channelTarget) error {
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	channels, err := c.Channels(ctx, opts.namespace, client.ChannelOptions{Prefix: opts.prefix})
	if err != nil {
		return err
	}
	summaries := make([]summary, len(channels))
	for i := range channels {
		summaries[i] = summarize(env, c, opts.namespace, &channels[i])
	}
	if len(summaries) > 0 {
		summaries[0].warnIfIncomplete(env) // The cause is the same for the whole namespace.
	}
	return command.ShowTable(env, "NAME\tPREFIX\tSTABLE\tROLLOUT", summaries, func(s summary) string {
		state := describeRollout(s.Channel) + s.troubleAfter("; READERS FAIL: ")
		return strings.Join([]string{s.Name, cmp.Or(s.Policy.Prefix, "''"), cmp.Or(s.Stable, "-"), state}, "\t")
	})
}

func channelGetCommand(env *command.Env) *cobra.Command {
	var opts channelTarget
	return opts.addFlag(env, &cobra.Command{
		Use:     "get NAMESPACE CHANNEL",
		Short:   "Print a channel's policy and releases",
		Long:    `Print a channel's policy, its releases, its running or last rollout, and its failing readers.`,
		Example: "  conclave channel get pay live",
		RunE:    command.RunE(env, runChannelGet, &opts, &opts.namespace, &opts.name),
	})
}

func runChannelGet(ctx context.Context, env *command.Env, opts *channelTarget) error {
	return opts.showSummary(ctx, env, func(s summary) string {
		channel := s.Channel
		p, lines := &channel.Policy, []string(nil)
		add := func(name string, value any) { lines = append(lines, fmt.Sprintf("%-16s%v", name, value)) }
		add("prefix", cmp.Or(p.Prefix, "''"))
		add("steps", strings.Join(p.Steps, ","))
		add("bake", duration(p.BakeMillis))
		add("accept-timeout", duration(p.TimeoutMillis))
		add("silence", duration(p.SilenceMillis))
		add("tolerance", fmt.Sprint(*cmp.Or(p.TolerancePercent, new(0)), "%"))
		add("checks", cmp.Or(strings.Join(p.Checks, ","), "-"))
		add("reporters", cmp.Or(strings.Join(p.Reporters, ","), "everyone"))
		add("approvers", cmp.Or(strings.Join(p.Approvers, ","), "-"))
		add("stable", cmp.Or(channel.Stable, "-"))
		add("previous", cmp.Or(channel.Previous, "-"))
		add("rollout", describeRollout(channel))
		if s.trouble() != "" {
			add("readers fail", s.trouble())
		}
		return strings.Join(lines, "\n")
	})
}

func duration(millis *int64) time.Duration {
	return time.Duration(*cmp.Or(millis, new(int64))) * time.Millisecond
}

func channelDeleteCommand(env *command.Env) *cobra.Command {
	var opts channelTarget
	return opts.addFlag(env, &cobra.Command{
		Use:   "delete NAMESPACE CHANNEL",
		Short: "Delete a channel",
		Long: `Delete a channel and print the new revision. Its readers can no longer read, and keep
what they run, so withdraw a running rollout first. The channel's releases stay, also the
generated ones, until you delete them.`,
		Example: "  conclave channel delete pay live",
		RunE:    command.RunE(env, runChannelDelete, &opts, &opts.namespace, &opts.name),
	})
}

func runChannelDelete(ctx context.Context, env *command.Env, opts *channelTarget) error {
	return env.Write(ctx, func(w command.Conn) (uint64, error) {
		old, _ := opts.read(w.Ctx, w.Client) // It serves only the warning.
		revision, err := w.DeleteChannel(w.Ctx, opts.namespace, opts.name, opts.write())
		if err == nil && old != nil && old.Rollout != nil && old.Rollout.State == client.RolloutRunning && old.Stable != "" {
			target := (&channelTarget{opts.namespace, opts.name, old.Policy.Prefix}).arguments(env)
			env.Warnf("the rollout of %s was running, and readers that got it keep it; to return them to %s, run: %s channel set %s && %[3]s rollout start %[4]s --release %[2]s",
				old.Rollout.Release, old.Stable, env.ProgramName(), target)
		}
		return revision, err
	})
}
