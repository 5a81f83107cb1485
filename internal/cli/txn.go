package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// txnBytesMax is the nodes' limit for a transaction's body.
const txnBytesMax = 8 << 20

type txnOptions struct {
	namespace, file string
	idempotencyKey  string
	dryRun          bool
}

func txnCommand(env *command.Env) *cobra.Command {
	var opts txnOptions
	cmd := &cobra.Command{
		Use:   "txn NAMESPACE FILE|-",
		Short: "Change several keys in one transaction",
		Long: `Run a transaction from a JSON file or standard input (-) and print its results. If all
conditions hold, "then" runs; otherwise "else" runs. All changes share one revision. If a
condition fails and there is no "else", nothing changes and the exit status is 4.

  {"if":   [{"key": "a", "revision": 42}, {"key": "b", "exists": false}],
   "then": [{"op": "put", "key": "b", "text": "x", "type": "text/plain"},
            {"op": "delete", "key": "c"}],
   "else": [{"op": "get", "key": "a"}]}

A value is "text" or "base64". A condition tests "revision", "version" or "exists".
A put without "type" keeps the key's current media type.

--dry-run writes nothing. It lists harmful changes, schema violations and keys that would
break a render of their folder; the exit status is then 2, or 4 for a failed condition.`,
		Example: "  conclave txn pay change.json",
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return nil, cobra.ShellCompDirectiveDefault // a file
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: command.RunE(env, runTxn, &opts, &opts.namespace, &opts.file),
	}
	command.IdempotencyFlag(cmd, &opts.idempotencyKey)
	cmd.Flags().BoolVar(&opts.dryRun, "dry-run", false, "check the transaction without applying it")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "idempotency-key")
	return cmd
}

func runTxn(ctx context.Context, env *command.Env, opts *txnOptions) error {
	in, err := env.ReadInput(opts.file, "a transaction", txnBytesMax)
	if err != nil {
		return err
	}
	txn, err := parseTxn(in)
	if err != nil {
		return err
	}
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	txn.Namespace = opts.namespace
	env.Reveal = true // The only values in the result come from explicit get operations.
	if err := keepTypes(ctx, env, c, txn); err != nil {
		return err
	}
	if opts.dryRun {
		return checkTxn(ctx, env, c, *txn)
	}
	result, err := command.WithIdempotencyKey(ctx, env, &opts.idempotencyKey,
		func(ctx context.Context) (*client.TxnResult, error) {
			txn.IdempotencyKey = opts.idempotencyKey
			return c.Txn(ctx, *txn)
		})
	if err != nil {
		return err
	}
	return env.Show(result, func() error { return showTxn(env, result) })
}

// checkTxn prints the findings of a dry run. If they include an error, it returns the exit status.
func checkTxn(ctx context.Context, env *command.Env, c *client.Client, txn client.Txn) error {
	result, err := c.Check(ctx, txn)
	if err != nil {
		return err
	}
	result.Findings = warnOfFields(env, result.Findings)
	var lines []string
	status := exitUsage
	for _, f := range result.Findings {
		lines = append(lines, f.Severity+": "+f.String())
		if f.Kind == "conflict" {
			status = exitChanged
		}
	}
	if result.More {
		lines = append(lines, "more findings were left out")
	}
	switch {
	case !result.Accepted:
		lines = append(lines, "the store would refuse the transaction")
	case !result.OK():
		lines = append(lines, "the store would accept the transaction, but readers would fail")
	default:
		lines = append(lines, fmt.Sprintf("no errors; keys to change: %d", result.Changed))
	}
	if err := env.Show(result, func() error { return env.PrintLines(lines) }); err != nil || result.OK() {
		return err
	}
	return exitError(status)
}

// warnOfFields prints the field warnings on standard error, as the transaction itself would, and returns the other
// findings. Scripts read those from standard output.
func warnOfFields(env *command.Env, findings []client.Finding) []client.Finding {
	isField := func(f client.Finding) bool { return f.Kind == "field" }
	for _, f := range findings {
		if isField(f) {
			env.WarnOnce(command.DescribeFinding(f))
		}
	}
	return slices.DeleteFunc(findings, isField)
}

// showTxn prints one line for each operation.
func showTxn(env *command.Env, result *client.TxnResult) error {
	branch := "then"
	if !result.Succeeded {
		branch = "else"
	}
	if _, err := fmt.Fprintf(env.Stdout, "%d %s\n", result.Revision, branch); err != nil {
		return err
	}
	for _, one := range result.Results {
		line := fmt.Sprintf("%s %s", one.Op, one.Key)
		if one.Op == client.OpGet && one.Revision != 0 {
			line += fmt.Sprintf(" %d", one.Revision)
		}
		if one.Entry != nil {
			line += fmt.Sprintf(" %q", one.Entry.Value)
		}
		if _, err := fmt.Fprintln(env.Stdout, line); err != nil {
			return err
		}
	}
	return nil
}
