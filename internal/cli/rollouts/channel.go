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
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/client"
)

// ChannelCommand returns the channel commands.
func ChannelCommand(env *command.Env) *cobra.Command {
	cmd := command.Group(&cobra.Command{
		Use:   "channel",
		Short: "Manage channels, which choose each reader's release",
		Long: `Manage channels. A channel names the release that the readers of a prefix get, and says how
a rollout moves them to another. Read it with --channel.`,
		Example: `  conclave channel set pay live --prefix app/ --steps 1,10%,50%,100% --bake 5m
  conclave rollout start pay live`,
	}, channelSetCommand(env), channelListCommand(env), channelGetCommand(env), channelDeleteCommand(env))
	return command.WithHints(cmd, command.Hints{command.ReadCommand: "channel list NAMESPACE"})
}

// channelTarget names the channel of a command. prefix is the value of --prefix, which a caller needs if its
// permissions cover only a part of the namespace.
type channelTarget struct{ namespace, name, prefix string }

func (t *channelTarget) addPrefixFlag(env *command.Env, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&t.prefix, "prefix", "", "only channels within this prefix; needed if your rights cover only a prefix")
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	return cmd
}

func (t *channelTarget) read(ctx context.Context, c *client.Client) (*client.Channel, error) {
	return c.Channel(ctx, t.namespace, t.name, client.ChannelOptions{Prefix: t.prefix})
}

func (t *channelTarget) writeOptions() client.ChannelWriteOptions {
	return client.ChannelWriteOptions{Prefix: t.prefix}
}

// show prints the channel that get returns.
func (t *channelTarget) show(
	ctx context.Context,
	env *command.Env,
	get func(context.Context, *client.Client) (*client.Channel, error),
	text func(*client.Channel) string,
) error {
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
	approvers, layers        []string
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

With --layer, the channel rolls out only those folders, so staging and prod can share base/.
Name the environment's own layer last: whoever may write it, and read all layers, may roll out.
--prefix defaults to their common folder. Layers can't be added to those that the channel has
rolled out.

With --approvers, no reader gets a release before a second person has run "rollout approve".
The namespace must have the mode enforced. To set approvers, and to change or delete such a
channel, you need the access permission.`,
		Example: `  conclave channel set pay live --prefix app/
  conclave channel set shop prod --layer base/ --layer prod/
  conclave channel set pay live --bake 10m --check errors
  conclave channel set pay live --approvers group:pay`,
		RunE: command.RunE(env, runChannelSet, &opts, &opts.namespace, &opts.name),
	}
	flags := cmd.Flags()
	flags.StringVar(&opts.prefix, "prefix", "", "the prefix that contains every layer of the channel's readers")
	flags.StringSliceVar(&opts.layers, "layer", nil, "roll out only this `folder`; repeat it for each layer; '' for none")
	command.CompleteFlag(cmd, "layer", env.CompletePrefix)
	flags.StringSliceVar(&opts.steps, "steps", []string{"1", "10%", "50%", "100%"},
		"growing shares of the readers; 1 is one reader")
	flags.DurationVar(&opts.bake, "bake", 5*time.Minute, "how long a step lasts after its readers have accepted")
	flags.DurationVar(&opts.accept, "accept-timeout", 5*time.Minute, "how long a step waits for its readers to accept")
	flags.DurationVar(&opts.silence, "silence", 75*time.Second,
		"how long a reader or check may send nothing before it counts as failed")
	flags.StringVar(&opts.tolerance, "tolerance", "1%", "the `share` of a step's readers that may fail, rounded down")
	flags.StringSliceVar(&opts.checks, "check", nil, "`names` of the checks that must pass in every step; '' for none")
	flags.StringSliceVar(&opts.reporters, "reporter", nil, "count only the reports of these `subjects`; '' for everyone")
	flags.StringSliceVar(&opts.approvers, "approvers", nil,
		"one of these `subjects` must approve each rollout; '' for no approval")
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	return cmd
}

// runChannelSet reads the channel's policy, replaces the fields whose flags were given, and writes it back.
func runChannelSet(ctx context.Context, env *command.Env, opts *channelSetOptions) error {
	tolerance, err := strconv.ParseUint(strings.TrimSuffix(opts.tolerance, "%"), 10, 8)
	if err != nil || (tolerance != 0 && !strings.HasSuffix(opts.tolerance, "%")) {
		return fmt.Errorf("--tolerance is %q; use a whole percentage such as 5%%", opts.tolerance)
	}
	if min(opts.bake, opts.accept, opts.silence) < 0 {
		return errors.New("--bake, --accept-timeout and --silence can't be negative")
	}
	if env.Changed("steps") && len(opts.steps) == 0 {
		return errors.New("--steps is empty; list at least one, as in 1,10%,100%")
	}
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()

	old, err := opts.readOrDefault(ctx, env, c)
	if err != nil {
		return err
	}
	if opts.prefix != old.Policy.Prefix {
		if err := env.CheckPrefix(ctx, c, opts.namespace, opts.prefix, client.ReadOptions{}); err != nil {
			return err
		}
	}
	policy := opts.applyFlags(env, old.Policy, int(tolerance))
	ifUnchanged := client.ChannelWriteOptions{IfRevision: old.Revision}
	channel, err := c.SetChannel(ctx, opts.namespace, opts.name, policy, ifUnchanged)
	if err != nil {
		return err
	}
	if len(opts.layers) > 0 {
		opts.warnOfSameLastLayer(ctx, env, c, lastLayer(channel))
		opts.warnOfStableLayers(ctx, env, c, channel)
	}
	return env.ShowWrite(channel, channel.Revision)
}

// applyFlags returns p with the values of the flags that the user passed.
func (o *channelSetOptions) applyFlags(env *command.Env, p client.ChannelPolicy, tolerance int) client.ChannelPolicy {
	setters := map[string]func(){
		"prefix": func() { p.Prefix = o.prefix },
		// Never nil, which would keep the old layers.
		"layer":          func() { p.Layers = append([]string{}, o.layers...) },
		"steps":          func() { p.Steps = o.steps },
		"bake":           func() { p.BakeMillis = new(o.bake.Milliseconds()) },
		"accept-timeout": func() { p.TimeoutMillis = new(o.accept.Milliseconds()) },
		"silence":        func() { p.SilenceMillis = new(o.silence.Milliseconds()) },
		"tolerance":      func() { p.TolerancePercent = new(tolerance) },
		"check":          func() { p.Checks = o.checks },
		"reporter":       func() { p.Reporters = o.reporters },
		"approvers":      func() { p.Approvers = o.approvers },
	}
	for flag, set := range setters {
		if env.Changed(flag) {
			set()
		}
	}
	return p
}

// readOrDefault returns the channel to change. If it doesn't exist, the result has revision 0, and the layers'
// common folder as its prefix.
func (o *channelSetOptions) readOrDefault(
	ctx context.Context, env *command.Env, c *client.Client,
) (*client.Channel, error) {
	folder := commonFolder(o.layers)
	channel, err := o.read(ctx, c)
	if command.Denied(err) && !env.Changed("prefix") && folder != "" {
		// The caller's permissions may cover only that folder.
		channel, err = c.Channel(ctx, o.namespace, o.name, client.ChannelOptions{Prefix: folder})
	}
	if !errors.Is(err, client.CodeNoChannel) {
		return channel, err
	}
	return &client.Channel{Policy: client.ChannelPolicy{Prefix: folder}}, nil
}

func channelGetCommand(env *command.Env) *cobra.Command {
	var opts channelTarget
	return opts.addPrefixFlag(env, &cobra.Command{
		Use:     "get NAMESPACE CHANNEL",
		Short:   "Print a channel's policy and releases",
		Long:    `Print a channel's policy, its releases, its running or last rollout, and its failing readers.`,
		Example: "  conclave channel get pay live",
		RunE:    command.RunE(env, runChannelGet, &opts, &opts.namespace, &opts.name),
	})
}

func runChannelGet(ctx context.Context, env *command.Env, opts *channelTarget) error {
	return opts.showSummary(ctx, env, func(_ *client.Client, s client.ChannelSummary) string {
		channel := &s.Channel
		p := &channel.Policy
		var lines []string
		add := func(name string, value any) { lines = append(lines, fmt.Sprintf("%-16s%v", name, value)) }
		add("prefix", cmp.Or(p.Prefix, "''"))
		if len(p.Layers) > 0 {
			add("layers", strings.Join(p.Layers, " + "))
		}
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
		if failures := describeFailures(s.Readers); failures != "" {
			add("readers fail", failures)
		}
		if pending := describePending(&s); pending != "" {
			add("not rolled out", pending)
		}
		return strings.Join(lines, "\n")
	})
}

func duration(millis *int64) time.Duration {
	if millis == nil {
		return 0
	}
	return time.Duration(*millis) * time.Millisecond
}

type channelDeleteOptions struct {
	channelTarget
	yes bool
}

func channelDeleteCommand(env *command.Env) *cobra.Command {
	var opts channelDeleteOptions
	cmd := &cobra.Command{
		Use:   "delete NAMESPACE CHANNEL",
		Short: "Delete a channel",
		Long: `Delete a channel and print the new revision. Its readers can no longer read, and keep
what they run, so withdraw a running rollout first. The channel's releases stay, also the
generated ones, until you delete them.

If readers of the channel still report, the command names them and asks. Plain reads and
exports without rollout don't report.`,
		Example: "  conclave channel delete pay live",
		RunE:    command.RunE(env, runChannelDelete, &opts, &opts.namespace, &opts.name),
	}
	cmd.Flags().BoolVar(&opts.yes, "yes", false, "don't ask, even if the channel has readers")
	return opts.addPrefixFlag(env, cmd)
}

func runChannelDelete(ctx context.Context, env *command.Env, opts *channelDeleteOptions) error {
	readCtx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	// The caller may lack the permission to read. The deletion reports any other error.
	old, _ := opts.read(readCtx, c)
	if old != nil && !opts.yes {
		if err := opts.confirmIfRead(ctx, env, c, old); err != nil {
			return err
		}
	}
	// The answer may have taken longer than --timeout.
	writeCtx, cancelWrite := context.WithTimeout(ctx, env.Timeout)
	defer cancelWrite()
	revision, err := c.DeleteChannel(writeCtx, opts.namespace, opts.name, opts.writeOptions())
	if err != nil {
		return err
	}
	if old != nil {
		opts.warnOfAbandonedRollout(env, old)
	}
	return env.ShowRevision(revision)
}

const (
	// namedReadersMax limits the readers that confirmIfRead names.
	namedReadersMax = 10
	// reportDelay is how long a reader's report may take to reach the leader's list. Members send reports in batches.
	reportDelay = time.Second
)

// confirmIfRead asks before the deletion of a channel whose readers still report. It doesn't ask about other channels,
// so that a script can remove an unused one.
func (t *channelTarget) confirmIfRead(
	ctx context.Context, env *command.Env, c *client.Client, channel *client.Channel,
) error {
	if channel.Stable == "" && channel.Rollout == nil {
		return nil // The channel has never served a release.
	}
	names, incomplete := t.activeReaders(ctx, env, c, channel)
	// A script may have stopped the last reader just now.
	if len(names) > 0 && bounded.Sleep(ctx, reportDelay) {
		names, incomplete = t.activeReaders(ctx, env, c, channel)
	}
	if incomplete != "" {
		env.Warnf("the channel may have readers that aren't listed: %s", incomplete)
	}
	count := len(names)
	if count == 0 {
		return nil
	}
	if count > namedReadersMax {
		names = append(names[:namedReadersMax], "...")
	}
	env.Warnf("channel %s still has readers (%d), whose reads will fail: %s", t.name, count, strings.Join(names, ", "))
	return env.Ask(fmt.Sprintf("Delete channel %s from %s?", t.name, t.namespace))
}

// activeReaders returns the names of a channel's readers that are neither leaving nor silent. incomplete says why some
// may be missing.
func (t *channelTarget) activeReaders(
	ctx context.Context, env *command.Env, c *client.Client, channel *client.Channel,
) (names []string, incomplete string) {
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	query := client.ReadersOptions{Prefix: cmp.Or(t.prefix, channel.Policy.Prefix), Channel: t.name}
	readers, incomplete, err := listReaders(ctx, c, t.namespace, query)
	if err != nil {
		return nil, command.Message(err)
	}
	for _, r := range readers {
		if r.State != client.ReaderLeaving && r.State != client.ReaderSilent {
			names = append(names, r.Name)
		}
	}
	return names, incomplete
}

// warnOfAbandonedRollout says how to restore the stable release if a channel was deleted during a rollout, which
// can then no longer be withdrawn.
func (t *channelTarget) warnOfAbandonedRollout(env *command.Env, old *client.Channel) {
	wasRunning := old.Rollout != nil && old.Rollout.State == client.RolloutRunning
	if !wasRunning || old.Stable == "" {
		return
	}
	target := channelTarget{namespace: t.namespace, name: t.name, prefix: old.Policy.Prefix}
	env.Warnf("the rollout of %s was running, and readers that got it keep it; to return them to %s, run: %s channel set %s%s && %[3]s rollout start %[4]s --release %[2]s",
		old.Rollout.Release, old.Stable, env.ProgramName(), target.arguments(env), layerFlags(old.Policy.Layers))
}
