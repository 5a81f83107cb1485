package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// accessFileBytesMax allows for indentation, comments and UTF-16.
	accessFileBytesMax = 16 * access.MaxDocumentBytes
	// conflictBackoffMax bounds the random delay before a change is retried after a conflict.
	conflictBackoffMax = 50 * time.Millisecond
)

// Command returns the access command.
func Command(env *command.Env) *cobra.Command {
	cmd := command.Group(&cobra.Command{
		Use:   "access",
		Short: "Manage access rules, modes and tokens",
		Long: `Manage access documents. Each namespace can have one. Without NAMESPACE, a command uses
the store's document, whose rules apply to every namespace.

These commands need the access permission. Without other credentials, they use the admin
token from CONCLAVE_ADMIN_TOKEN or CONCLAVE_ADMIN_TOKEN_FILE.`,
		Example: "  conclave access edit pay\n  conclave access mode pay enforced",
	}, getCommand(env), setCommand(env), editCommand(env), deleteCommand(env), modeCommand(env),
		sensitiveCommand(env), suggestCommand(env), tokenCommand(env), revokeCommand(env))
	// cobra runs only the nearest PersistentPreRunE, so this one calls the root's.
	cmd.PersistentPreRunE = func(called *cobra.Command, args []string) error {
		env.AdminByDefault = true
		return called.Root().PersistentPreRunE(called, args)
	}
	return command.WithHints(cmd, command.Hints{
		command.ReadCommand: "access get [NAMESPACE]",
		command.OnConflict:  "The document has changed. Check it with {conclave} access get [NAMESPACE], then repeat your change.",
	})
}

// accessArgs is ArgsFromUsage, but [NAMESPACE] may precede a required argument. It refuses an
// empty argument, so an unset shell variable never selects the store's document.
func accessArgs(cmd *cobra.Command, args []string) error {
	if slices.Contains(args, "") {
		return errors.New("an argument is empty; pass a value, or omit it")
	}
	if len(args) == 1 && strings.Contains(cmd.Use, "[NAMESPACE] ") {
		return nil
	}
	return command.ArgsFromUsage(cmd, args)
}

// withOptionalNamespace adapts run to the usage "[NAMESPACE] LAST". It passes "" for an omitted namespace.
func withOptionalNamespace(run command.Action) command.Action {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			args = []string{"", args[0]}
		}
		return run(cmd, args)
	}
}

type getOptions struct {
	client.ReadOptions
	namespace string
}

func getCommand(env *command.Env) *cobra.Command {
	var opts getOptions
	cmd := &cobra.Command{
		Use:     "get [NAMESPACE]",
		Short:   "Print an access document",
		Example: "  conclave access get pay --output yaml > pay.yaml",
		Args:    accessArgs,
		RunE:    command.RunE(env, runGet, &opts, &opts.namespace),
	}
	command.ReadFlags(cmd, &opts.ReadOptions)
	return cmd
}

func runGet(ctx context.Context, env *command.Env, opts *getOptions) error {
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	state, err := c.Access(ctx, opts.namespace, opts.ReadOptions)
	if err != nil {
		return err
	}
	return showAccess(env, &state.Document)
}

func showAccess(env *command.Env, d *access.Document) error {
	return env.Show(d, func() error {
		encoder := json.NewEncoder(env.Stdout)
		encoder.SetIndent("", "  ")
		encoder.SetEscapeHTML(false)
		return encoder.Encode(d)
	})
}

const accessExample = `  rules:
  - who: ["serviceaccount:shop/checkout", "token:ci"]
    may: [read, write]       # also rollback, schemas, settings, access
    keys: [db/, app.json]    # "" covers the whole namespace`

func readAccess(env *command.Env, namespace, file string) (*accessFile, error) {
	in, err := env.ReadInput(file, "an access document", accessFileBytesMax)
	if err != nil {
		return nil, err
	}
	return parseAccess(namespace, in)
}

// accessFile is an access document as its author wrote it.
type accessFile struct {
	*access.Document
	// lists has the text of the lists that a document may omit. The document doesn't distinguish null from an omission.
	lists struct{ Tokens, Revocations, Sensitive json.RawMessage }
}

func parseAccess(namespace string, in command.Input) (*accessFile, error) {
	text, err := exchange.ObjectAsJSON(in.Name, in.Data, accessFileBytesMax)
	if err != nil {
		return nil, err
	}
	d, err := access.Parse(namespace, text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", in.Name, err)
	}
	file := &accessFile{Document: d}
	return file, json.Unmarshal(text, &file.lists)
}

type deleteOptions struct{ namespace string }

func deleteCommand(env *command.Env) *cobra.Command {
	var opts deleteOptions
	return &cobra.Command{
		Use:     "delete NAMESPACE",
		Short:   "Delete a namespace's access document, unless that lowers its mode",
		Example: "  conclave access delete pay",
		Args:    accessArgs,
		RunE:    command.RunE(env, runDelete, &opts, &opts.namespace),
	}
}

func runDelete(ctx context.Context, env *command.Env, opts *deleteOptions) error {
	return env.Write(ctx, func(w command.Conn) (uint64, error) {
		return w.DeleteAccess(w.Ctx, opts.namespace, client.AccessOptions{})
	})
}

type modeOptions struct {
	namespace, mode string
	minimum         bool
}

func modeCommand(env *command.Env) *cobra.Command {
	var opts modeOptions
	cmd := &cobra.Command{
		Use:   "mode [NAMESPACE] MODE",
		Short: "Set the mode: open, report or enforced",
		Long: `Set what happens to a request that no rule allows: open serves it, report also writes it
to the audit log, and enforced refuses it. Without NAMESPACE, set the default for
namespaces without a mode. "conclave whoami NAMESPACE" shows the effective mode.`,
		Example:           "  conclave access mode pay report\n  conclave access mode enforced --minimum",
		Args:              accessArgs,
		ValidArgsFunction: cobra.FixedCompletions([]string{"open", "report", "enforced"}, cobra.ShellCompDirectiveNoFileComp),
		RunE:              withOptionalNamespace(command.RunE(env, runMode, &opts, &opts.namespace, &opts.mode)),
	}
	cmd.Flags().BoolVar(&opts.minimum, "minimum", false, "set the minimum mode of all namespaces; only for the admin")
	return cmd
}

func runMode(ctx context.Context, env *command.Env, opts *modeOptions) error {
	namespace, word := opts.namespace, opts.mode
	mode := access.Mode(command.NormalizeWord(word))
	if !slices.Contains([]access.Mode{access.Open, access.Report, access.Enforced}, mode) {
		return fmt.Errorf("MODE %q: expected open, report or enforced", word)
	}
	if opts.minimum && namespace != "" {
		return errors.New("--minimum applies to all namespaces; omit NAMESPACE")
	}
	return env.Write(ctx, func(w command.Conn) (uint64, error) {
		revision, err := updateAccess(w.Ctx, w.Client, namespace, func(d *access.Document, _ time.Time) error {
			if opts.minimum {
				d.MinimumMode = mode
			} else {
				d.Mode = mode
			}
			return nil
		})
		if err == nil {
			warnIfStricter(env, w, namespace, mode)
			// With an empty document, this only checks the namespace's name.
			warnOfUnknownNames(env, w, namespace, &access.Document{})
		}
		return revision, err
	})
}

// warnIfStricter warns if the effective mode is stricter than the mode that was just set.
func warnIfStricter(env *command.Env, w command.Conn, namespace string, mode access.Mode) {
	me, err := w.WhoAmI(w.Ctx, namespace)
	if err != nil || access.Stricter(me.Mode, mode) == mode {
		return
	}
	if namespace == "" {
		env.Warnf("some namespaces stay in mode %s, because of another mode setting", me.Mode)
	} else {
		env.Warnf("the effective mode stays %s, because of the store's minimumMode or spec.access.mode", me.Mode)
	}
}

// updateAccess reads, changes and writes a document. After a conflict it starts again,
// until ctx ends. change gets the node's time.
func updateAccess(
	ctx context.Context, c *client.Client, namespace string, change func(*access.Document, time.Time) error,
) (uint64, error) {
	for {
		state, err := c.Access(ctx, namespace, client.ReadOptions{})
		if err != nil {
			return 0, err
		}
		if state.Time.IsZero() {
			return 0, errors.New("the node's reply has no Date header; check that no proxy removes it")
		}
		if err := change(&state.Document, state.Time); err != nil {
			return 0, err
		}
		revision, err := c.PutAccess(ctx, namespace, &state.Document, state.Unchanged())
		if !errors.Is(err, client.ErrChanged) {
			return revision, err
		}
		time.Sleep(rand.N(conflictBackoffMax))
	}
}
