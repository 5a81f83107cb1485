package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/agent"
	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/releasename"
)

const agentHelp = `Keep a file, a directory or a program's variables equal to the keys under a prefix.
With --key, the document is that stored file, merged across the layers.

The agent writes each change beside --to, runs --check, renames the file and does --on-change.
--to-dir keeps one file per key, and changes all of them at once. Without either, the document
becomes the program's variables. A rejected change or an outage of the store leaves files and
program as they are. --check and run:COMMAND run without a shell, for up to --timeout.

The agent reports whether it accepted each document; see "conclave readers". With --channel,
its rejection or the program's crash withdraws a rollout. With --copy too, it remembers a failure
on the stable release, so that a rollout can give it the fix first.

The exit status is the program's. If the agent has no document after --wait, the status is
75 (store unavailable), 7 (access denied), 3 (no such release, layer or key), 2 (--prefix or
--overlay lacks its slash) or 1 (document rejected).`

func agentCommand(env *command.Env) *cobra.Command {
	var opts agent.Options
	var collectDocumentFlags func()
	cmd := &cobra.Command{
		Use:   "agent NAMESPACE [flags] [-- PROGRAM [ARGUMENT...]]",
		Short: "Keep a file or a program's variables up to date",
		Long:  agentHelp,
		Example: `  conclave agent pay --prefix base/ --overlay prod/ --key app.yaml --to /config/app.yaml
  conclave agent pay --prefix nginx/ --to-dir /etc/nginx --once
  conclave agent pay --prefix app/ --on-change restart --copy /var/lib/conclave -- ./server
  conclave agent pay --prefix nginx/ --template nginx.conf.tmpl --to /etc/nginx/nginx.conf \
    --check 'nginx -t -c {}' --on-change signal:HUP -- nginx -g 'daemon off;'`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if dash := cmd.ArgsLenAtDash(); dash >= 0 {
				args, opts.Program = args[:dash], args[dash:]
			}
			if err := command.ExactArgs(1, "NAMESPACE; a program goes after --")(cmd, args); err != nil {
				return err
			}
			collectDocumentFlags()
			opts.Namespace = args[0]
			opts.Timeout = env.Timeout
			opts.GraceGiven = cmd.Flags().Changed("grace")
			return runAgent(cmd.Context(), env, opts)
		},
	}
	flags := cmd.Flags()
	flags.Var((*command.ReleaseName)(&opts.Render.Release), "release", "read this release instead of the current keys")
	flags.StringVar(&opts.Render.Channel, "channel", "", "read the release that this `channel` gives the agent, and take part in its rollouts")
	flags.StringVar(&opts.Render.Reader, "reader", "", "unique `name` under which the agent reports (default: the host name)")
	flags.StringVar(&opts.Probe, "probe", "", "`URL` that shows the program's health; three failures in a row reject the document")
	flags.DurationVar(&opts.ProbeInterval, "probe-interval", 5*time.Second, "time between two probes")
	flags.DurationVar(&opts.ProbeGrace, "probe-grace", 30*time.Second,
		"time after a start or change in which failures count only once a probe has passed")
	flags.StringVar((*string)(&opts.Render.Format), "format", "",
		"json, yaml, toml, env, dotenv, env-file or properties (default: env without --to, else the --key's format or json)")
	flags.StringVar(&opts.Template, "template", "", "`file` with a Go template over the JSON document")
	flags.StringVar(&opts.To, "to", "", "`file` to keep up to date")
	flags.StringVar(&opts.ToDir, "to-dir", "", "`directory` to keep up to date, with one file per key")
	flags.BoolVar(&opts.Once, "once", false, "write --to or --to-dir once, and exit")
	flags.StringVar(&opts.Mode, "mode", "", "octal permissions of each file (default: those of the existing file, else 0640)")
	flags.StringVar(&opts.Check, "check", "", "`command` that must accept each change, run without a shell; {} is the new file or directory")
	flags.StringVar(&opts.OnChange, "on-change", "nothing", "nothing, restart, signal:NAME or run:COMMAND")
	flags.StringVar(&opts.PIDFile, "pid-file", "", "`file` with the ID of the process to signal, if the agent doesn't start it")
	flags.BoolVar(&opts.ShowOutput, "show-output", false,
		"show the output of --check and run:COMMAND, which may contain values")
	flags.DurationVar(&opts.Settle, "settle", 0, "apply a change only after this long without another; waits at most 10 times as long")
	flags.DurationVar(&opts.Spread, "spread", 0, "delay --on-change by a random time up to this")
	flags.DurationVar(&opts.Grace, "grace", 25*time.Second,
		"time for the program to exit before it is killed; after a stop signal, it applies only if given")
	flags.DurationVar(&opts.Wait, "wait", 10*time.Second,
		"time to wait for a good document at the start, before using a copy")
	flags.StringVar(&opts.Copy, "copy", "", "`directory` for the last good copy, and for the record of failures")
	flags.StringVar(&opts.Fallback, "fallback", "", "`file` with a read-only copy, such as a ConfigExport's fallback")
	flags.StringVar(&opts.Status, "status", "", "serve /readyz, /status and /metrics at this `address`, such as :8403")
	flags.DurationVar(&opts.FirstRead.StaleIfError, "stale-if-error", 0,
		"if no quorum answers the first read within 1s, accept the node's own state up to this age, such as 24h")
	flags.StringVar((*string)(&opts.FirstRead.Consistency), "consistency", "",
		"of the first read: linear (default) or local (needs no quorum, and accepts any age)")
	command.CompleteFlag(cmd, "consistency",
		cobra.FixedCompletions([]string{"linear", "local"}, cobra.ShellCompDirectiveNoFileComp))
	collectDocumentFlags = documentFlags(env, cmd, &opts.Render)
	command.GroupFlags(cmd, "Document", "prefix", "overlay", "key", "optional", "profile",
		"release", "format", "names", "separator", "template")
	command.GroupFlags(cmd, "Destination", "to", "to-dir", "mode", "once")
	command.GroupFlags(cmd, "Change", "check", "on-change", "pid-file", "show-output", "settle", "spread", "grace")
	command.GroupFlags(cmd, "Rollout", "channel", "reader", "probe", "probe-interval", "probe-grace", "status")
	command.GroupFlags(cmd, "Outage", "wait", "copy", "fallback", "stale-if-error", "consistency")
	return cmd
}

// agentGCPercent is the agent's default GOGC. It spends CPU time, of which an agent needs little, to save memory
// in every pod.
const agentGCPercent = 25

// runAgent checks the flags and runs the agent until it ends. Once the agent has run, the result is always an
// exitError, also for status 0.
func runAgent(ctx context.Context, env *command.Env, opts agent.Options) error {
	env.WarnIgnored("use --format", "output")
	if err := command.RefuseEmpty(env.GivenFlags("template", "to", "to-dir", "profile", "separator",
		"mode", "check", "on-change", "pid-file", "copy", "fallback", "status",
		"channel", "reader", "probe")); err != nil {
		return err
	}
	for _, name := range []*string{&opts.Template, &opts.To, &opts.ToDir, &opts.PIDFile, &opts.Copy, &opts.Fallback} {
		*name = command.TrimPath(*name)
	}
	for _, text := range []*string{&opts.Status, &opts.Render.Channel, &opts.Render.Reader, &opts.Probe} {
		*text = command.Trim(*text)
	}
	if err := checkStaleIfError(opts.FirstRead, "--wait", opts.Wait); err != nil {
		return err
	}
	if opts.Probe == "" {
		env.WarnIgnored("it needs --probe", "probe-interval", "probe-grace")
	}
	if os.Getenv("GOGC") == "" {
		previous := debug.SetGCPercent(agentGCPercent)
		defer debug.SetGCPercent(previous)
	}
	log, flushLog := openDaemonLog(env)
	defer flushLog()
	opts.Version = env.Version
	a, err := agent.New(opts, log)
	if err != nil {
		return err
	}
	if channel := releasename.GuessChannel(opts.Render.Release); channel != "" {
		log.Warn("the pinned release looks generated, and its channel's later rollouts delete it; follow the channel with --channel, or pin a release from conclave release create",
			"release", opts.Render.Release, "channel", channel)
	}
	hasCopies := opts.Copy != "" || opts.Fallback != ""
	c, err := command.OpenForAgent(env, hasCopies, a)
	if err != nil {
		return err
	}
	defer c.Close()
	if env.Kube.Tunnel == nil {
		a.SetStore(env.Endpoints...)
	} else { // A tunnel has other ports in each run.
		a.SetStore(env.Kube.Cluster.UID())
	}
	// Errors from here on are not usage errors.
	env.Connected = true
	signals := make(chan os.Signal, len(agent.Signals()))
	signal.Notify(signals, agent.Signals()...)
	defer signal.Stop(signals)
	// The agent handles signals itself. Main's handler would exit before the program has had its grace period.
	signal.Stop(env.Interrupts)
	a.CheckPrefixes = func(ctx context.Context) error {
		return env.CheckRenderPrefixes(ctx, c, opts.Namespace, opts.Render)
	}
	code, err := a.Run(ctx, c, signals)
	if err != nil {
		log.Error("can't start", "error", err)
		code = exitStatus(err)
		if errors.Is(err, agent.ErrUnavailable) {
			code = exitUnavailable
		}
	}
	return exitError(code)
}
