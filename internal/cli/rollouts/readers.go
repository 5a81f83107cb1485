package rollouts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/agent"
	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// ReadersCommand returns the readers commands.
func ReadersCommand(env *command.Env) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "readers",
		Short: "Show which programs run which revision",
		Long: `Show the readers of a namespace. Each agent, each program that calls Client.Follow, each
ConfigExport with rollout and each ConfigSet with imports reports whether it accepted its
document. Plain reads and watches aren't listed.`,
		Example: `  conclave readers list pay --prefix app/
  conclave readers wait pay --prefix app/ --revision 473 --at-least 10`,
	}, readersListCommand(env), readersWaitCommand(env), readersLeaveCommand(env))
}

func readersFlags(env *command.Env, cmd *cobra.Command, prefix, channel *string) {
	cmd.Flags().StringVar(prefix, "prefix", "", "only readers whose prefix or overlays overlap this prefix")
	cmd.Flags().StringVar(channel, "channel", "", "only readers of this channel")
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
}

type readersListOptions struct {
	client.ReadersOptions
	namespace string
}

func readersListCommand(env *command.Env) *cobra.Command {
	var opts readersListOptions
	cmd := &cobra.Command{
		Use:   "list [NAMESPACE]",
		Short: "List readers with their revision and verdict",
		Long: `List the readers that reported in the last 10 minutes. A reader is silent after 75 s without
a report. A warning says when readers may be missing, such as for 45 s after an election.
An export is one reader, and up to 20 of its pods follow it. The table is grouped by what the
readers run, and standard error counts each group. Without a namespace, it covers all.

A ConfigSet that imports a channel shows its import's state. For --state, current counts as
accepted, and trying, behind, overdue and failed count as applying.`,
		Example: "  conclave readers list pay --prefix app/\n  conclave readers list --state rejected",
		RunE:    command.RunE(env, runReadersList, &opts, &opts.namespace),
	}
	readersFlags(env, cmd, &opts.Prefix, &opts.Channel)
	cmd.Flags().StringVar((*string)(&opts.State), "state", "",
		"only readers that are applying, accepted, rejected, leaving or silent")
	return cmd
}

// listedReader is a row of "readers list".
type listedReader struct {
	client.Reader
	Namespace string `json:"namespace"`
}

func runReadersList(ctx context.Context, env *command.Env, opts *readersListOptions) error {
	var readers []listedReader
	incomplete := ""
	err := readNamespaces(ctx, env, opts.namespace, func(ctx context.Context, c *client.Client, namespace string) error {
		found, whyIncomplete, err := listReaders(ctx, c, namespace, opts.ReadersOptions)
		for _, reader := range found {
			readers = append(readers, listedReader{reader, namespace})
		}
		incomplete = cmp.Or(incomplete, whyIncomplete)
		return err
	})
	if err != nil {
		return err
	}
	if incomplete != "" {
		env.Warnf("readers may be missing: %s", incomplete)
	}
	if env.Output == command.OutputText {
		groupReaders(env, readers, opts.namespace == "")
		warnOfWrongLayers(env, readers)
	}
	header := withNamespaceColumn(opts.namespace, "NAMESPACE", "NAME\tREVISION\tSTATE\tCHANNEL\tPREFIX\tSEEN\tIDENTITY")
	return command.ShowTable(env, header, readers, func(r listedReader) string {
		return withNamespaceColumn(opts.namespace, r.Namespace, readerRow(r.Reader))
	})
}

// listReaders returns the readers of all pages. incomplete says why some may be missing.
func listReaders(
	ctx context.Context, c *client.Client, namespace string, query client.ReadersOptions,
) (readers []client.Reader, incomplete string, err error) {
	query.Limit = 1000
	for {
		page, err := c.Readers(ctx, namespace, query)
		if err != nil {
			return nil, "", err
		}
		readers = append(readers, page.Readers...)
		incomplete = cmp.Or(incomplete, page.Incomplete)
		if page.Next == "" {
			return readers, incomplete, nil
		}
		query.Cursor = page.Next
	}
}

// describeGroup returns the label of a reader's group: the configuration that the reader runs, and its state.
func describeGroup(r *client.Reader) string {
	state := string(r.State)
	if r.State == client.ReaderApplying { // This state hides whether an importer is trying the candidate, or is behind.
		state = string(stateOf(r))
	}
	switch {
	case r.Channel == "":
		return "live keys, " + state
	case r.Revision == 0:
		return fmt.Sprintf("channel %s, %s", r.Channel, state)
	case r.Candidate:
		return fmt.Sprintf("channel %s, candidate of revision %d, %s", r.Channel, r.Revision, state)
	}
	return fmt.Sprintf("channel %s, release of revision %d, %s", r.Channel, r.Revision, state)
}

// groupReaders sorts readers by their describeGroup label, and prints each group's size on standard error.
func groupReaders(env *command.Env, readers []listedReader, byNamespace bool) {
	groupOf := func(r listedReader) string {
		if byNamespace {
			return r.Namespace + ", " + describeGroup(&r.Reader)
		}
		return describeGroup(&r.Reader)
	}
	slices.SortStableFunc(readers, func(a, b listedReader) int { return strings.Compare(groupOf(a), groupOf(b)) })
	for start := 0; start < len(readers); {
		group := groupOf(readers[start])
		end := start + 1
		for end < len(readers) && groupOf(readers[end]) == group {
			end++
		}
		fmt.Fprintf(env.Stderr, "%s: %d of %d\n", group, end-start, len(readers))
		start = end
	}
}

// warnOfWrongLayers prints each distinct warning of the readers once, with the first reader that has it.
func warnOfWrongLayers(env *command.Env, readers []listedReader) {
	printed := map[string]bool{}
	for _, r := range readers {
		if r.Warning != "" && !printed[r.Warning] {
			printed[r.Warning] = true
			env.Warnf("reader %s: %s", r.Name, r.Warning)
		}
	}
}

// readerRow returns a reader's row of the table, followed by a row for each of its pods.
func readerRow(r client.Reader) string {
	revision := "-"
	if r.Revision != 0 {
		revision = fmt.Sprint(r.Revision)
	}
	state := string(stateOf(&r)) + parenthesize("", strings.Join(stateDetails(&r), ", "))
	channel := cmp.Or(r.Channel, "-")
	if r.Candidate {
		channel += " (candidate)"
	}
	layers := "-"
	// Layers holds the reader's prefix, which may be empty, and then its overlays. It is nil if the user may not
	// read them all.
	if r.Layers != nil {
		r.Layers[0] = cmp.Or(r.Layers[0], "''")
		layers = strings.Join(r.Layers, " + ")
	}
	rows := []string{
		fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%ds ago\t%s",
			r.Name, revision, state, channel, layers, r.AgeMillis/1000, cmp.Or(r.Identity, "-")),
	}
	for _, pod := range r.Pods {
		rows = append(rows, "  pod "+pod+"\t\t\t\t\t\t") // Empty cells keep the columns of later rows aligned.
	}
	return strings.Join(rows, "\n")
}

// stateDetails returns the remarks that follow a reader's state in the table.
func stateDetails(r *client.Reader) (details []string) {
	add := func(holds bool, detail string) {
		if holds {
			details = append(details, detail)
		}
	}
	add(r.Kind == client.KindImporter, "importer")
	add(r.Reason != "", describeRejection(r.Reason, r.ExitStatus))
	add(r.FailsOnStable, "fails on stable")
	add(r.Warning != "", "other layers")
	add(r.Unverified && r.State == client.ReaderAccepted && r.Channel != "", "unverified")
	add(r.Trial, "trial")
	add(r.NoTrial, "no trial")
	add(r.Waiting != "", "waits for "+string(r.Waiting))
	return details
}

func readersLeaveCommand(env *command.Env) *cobra.Command {
	var address string
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Tell a sidecar agent that its pod is about to stop",
		Long: `Make the agent in this pod or on this host report that it is leaving. It keeps delivering, but
reports no verdict until it restarts. Run this as a sidecar's preStop hook: the kubelet stops a
sidecar last, so its --probe would fail while the program drains, and withdraw a rollout.`,
		Example: "  conclave readers leave --status :8403",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), env.Timeout)
			defer cancel()
			// Errors from here on are not usage errors.
			env.Connected = true
			if err := agent.Leave(ctx, command.Trim(address)); err != nil {
				return fmt.Errorf("can't tell the agent at %s to leave; run this next to the agent, with the same --status: %w", address, err)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&address, "status", ":8403", "the agent's --status `address`")
	return cmd
}

type readersWaitOptions struct {
	client.WaitReadersOptions
	namespace string
	wait      time.Duration
}

func (o *readersWaitOptions) check() error {
	switch {
	case o.Revision == 0:
		return errors.New("--revision is required; pass the revision that your write printed")
	case o.AtLeast < 1 || o.wait <= 0:
		return errors.New("--at-least and --wait must be above 0")
	}
	return nil
}

func readersWaitCommand(env *command.Env) *cobra.Command {
	var opts readersWaitOptions
	cmd := &cobra.Command{
		Use:   "wait NAMESPACE",
		Short: "Wait until all readers have accepted a revision",
		Long: `Wait until every reader has accepted a revision or a later one. The command fails as soon as
a reader rejects it. If --wait passes first, it fails and names the missing readers.

A reader whose document didn't change reaches the revision with its next poll, within 30 s.
The command never succeeds while readers may be missing, such as for 45 s after an election.`,
		Example: `  conclave readers wait pay --prefix app/ --revision 473 --at-least 10`,
		PreRunE: func(*cobra.Command, []string) error { return opts.check() },
		RunE:    command.RunE(env, runReadersWait, &opts, &opts.namespace),
	}
	readersFlags(env, cmd, &opts.Prefix, &opts.Channel)
	cmd.Flags().Uint64Var(&opts.Revision, "revision", 0, "the revision that a write printed (required)")
	cmd.Flags().IntVar(&opts.AtLeast, "at-least", 1, "the fewest readers that must accept it")
	cmd.Flags().BoolVar(&opts.IgnoreSilent, "ignore-silent", false,
		"don't wait for readers that haven't reported for 75 s")
	cmd.Flags().DurationVar(&opts.wait, "wait", 5*time.Minute, "how long to wait")
	return cmd
}

func runReadersWait(ctx context.Context, env *command.Env, opts *readersWaitOptions) error {
	_, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	ctx, stop := context.WithTimeout(ctx, opts.wait)
	defer stop()
	accepted, err := c.WaitReaders(ctx, opts.namespace, opts.WaitReadersOptions)
	if missing, ok := errors.AsType[*client.ReadersError](err); ok && errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("stopped waiting after %v: %w%s", opts.wait, missing, readersAdvice(missing))
	} else if err != nil {
		return err
	}
	return env.ShowLine(map[string]any{"revision": opts.Revision, "accepted": accepted},
		fmt.Sprintf("readers that accepted revision %d: %d", opts.Revision, accepted))
}

// readersAdvice returns a suffix for the timeout error if waiting longer wouldn't help, or else "".
func readersAdvice(missing *client.ReadersError) string {
	if missing.Accepted == 0 && missing.Count == 0 && missing.Incomplete == "" {
		return "; no reader matches, so check the namespace, --prefix and --channel"
	}
	if slices.ContainsFunc(missing.Readers,
		func(r client.Reader) bool { return r.Channel != "" && r.State == client.ReaderAccepted }) {
		return "; readers of a channel get a write only through a rollout"
	}
	return ""
}
