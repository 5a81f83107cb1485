package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// expiredTokenRetention is how long a token's holder gets "expired" instead of "unknown token".
const expiredTokenRetention = 7 * 24 * time.Hour

func tokenCommand(env *command.Env) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:     "token",
		Short:   "Manage tokens for people and programs outside Kubernetes",
		Example: "  conclave access token create ci > token",
	}, tokenCreateCommand(env), tokenListCommand(env), tokenRemoveCommand(env))
}

// tokenInfo is the printed form of a store token. Only token create sets Secret.
type tokenInfo struct {
	Name    string    `json:"name"`
	ID      string    `json:"id"`
	State   string    `json:"state"`
	Issued  time.Time `json:"issued"`
	Expires time.Time `json:"expires"`
	Secret  string    `json:"token,omitempty"`
}

func describeToken(t access.Token, policy *access.Policy, now time.Time) tokenInfo {
	info := tokenInfo{Name: t.Name, ID: t.ID(), State: "valid", Issued: t.Issued, Expires: t.Expires}
	if policy.Revoked(t.Caller()) {
		info.State = "revoked"
	} else if !now.Before(t.Expires) {
		info.State = "expired"
	}
	return info
}

// tokenName returns the name in an argument, which may be "ci" or "token:ci".
func tokenName(arg string) string { return strings.TrimPrefix(command.Trim(arg), "token:") }

type tokenCreateOptions struct {
	name     string
	lifetime time.Duration
}

func tokenCreateCommand(env *command.Env) *cobra.Command {
	var opts tokenCreateOptions
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a token and print it once",
		Long: `Create a token for the identity token:NAME, and print it alone on standard output. The
store keeps only its hash. To rotate a token, create another with the same name, then
remove the old one by its ID.

This command also drops tokens that expired over 7 days ago, or all expired ones at the limit of 1,000.`,
		Example: "  (umask 077; conclave access token create ci --for 30d > token)",
		Args:    accessArgs,
		RunE:    command.RunE(env, runTokenCreate, &opts, &opts.name),
	}
	cmd.Flags().DurationVar(&opts.lifetime, "for", 90*24*time.Hour,
		"lifetime of the token by the cluster's clock, such as 12h or 30d")
	return cmd
}

func runTokenCreate(ctx context.Context, env *command.Env, opts *tokenCreateOptions) error {
	name := tokenName(opts.name)
	if access.CheckSubject("token:"+name) != nil {
		return fmt.Errorf("NAME %.80q: expected up to 253 letters, digits and -._@+, starting with a letter or digit", name)
	}
	if opts.lifetime < time.Second {
		return fmt.Errorf("--for %v: expected at least 1s, such as 12h or 30d", opts.lifetime)
	}
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	var token tokenInfo
	var earlier []string
	if _, err := updateAccess(ctx, c, "", func(d *access.Document, now time.Time) (err error) {
		earlier = validTokenIDs(d, name, now)
		token, err = addToken(d, name, now, opts.lifetime)
		return err
	}); err != nil {
		return err
	}
	for _, id := range earlier {
		env.Warnf("an earlier token:%s stays valid; remove it with: %s access token delete %s", name, env.ProgramName(), id)
	}
	return env.Show(token, func() error {
		fmt.Fprintf(env.Stderr, "Created token:%s with ID %s. It expires at %s and is shown only once.\n",
			name, token.ID, command.FormatTime(token.Expires))
		_, err := fmt.Fprintln(env.Stdout, token.Secret)
		return err
	})
}

// validTokens returns the tokens of d that are neither expired nor revoked.
func validTokens(d *access.Document, now time.Time) (valid []access.Token) {
	policy := new(access.Policy).With("", d)
	for _, t := range d.Tokens {
		if describeToken(t, policy, now).State == "valid" {
			valid = append(valid, t)
		}
	}
	return valid
}

func validTokenIDs(d *access.Document, name string, now time.Time) (ids []string) {
	for _, t := range validTokens(d, now) {
		if t.Name == name {
			ids = append(ids, t.ID())
		}
	}
	return ids
}

// addToken adds a new token to d, and returns it with its secret. It drops the tokens that expired more than
// expiredTokenRetention ago, or all expired tokens if d is full.
func addToken(d *access.Document, name string, now time.Time, lifetime time.Duration) (tokenInfo, error) {
	secret, record := access.NewToken(name, now, now.Add(lifetime))
	token := describeToken(record, new(access.Policy).With("", d), now)
	if token.State == "revoked" {
		return token, fmt.Errorf("a revocation of token:%s reaches into the future; choose another name, or remove it with access edit", name)
	}
	cutoff := now.Add(-expiredTokenRetention)
	if len(d.Tokens) >= access.MaxTokens {
		cutoff = now
	}
	d.Tokens = append(slices.DeleteFunc(d.Tokens, func(t access.Token) bool { return t.Expires.Before(cutoff) }), record)
	token.Secret = secret
	return token, nil
}

func tokenListCommand(env *command.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the tokens, without their secrets",
		Example: "  conclave access token list",
		RunE:    func(cmd *cobra.Command, _ []string) error { return runTokenList(cmd.Context(), env) },
	}
}

func runTokenList(ctx context.Context, env *command.Env) error {
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	state, err := c.Access(ctx, "", client.ReadOptions{})
	if err != nil {
		return err
	}
	policy := new(access.Policy).With("", &state.Document)
	var tokens []tokenInfo
	for _, record := range state.Document.Tokens {
		tokens = append(tokens, describeToken(record, policy, state.Time))
	}
	return command.ShowTable(env, "NAME\tID\tSTATE\tISSUED\tEXPIRES", tokens, func(t tokenInfo) string {
		return fmt.Sprintf("%s\t%s\t%s\t%s\t%s",
			t.Name, t.ID, t.State, command.FormatTime(t.Issued), command.FormatTime(t.Expires))
	})
}

type tokenRemoveOptions struct{ name string }

func tokenRemoveCommand(env *command.Env) *cobra.Command {
	var opts tokenRemoveOptions
	return &cobra.Command{
		Use:     "delete NAME|ID",
		Aliases: []string{"remove"},
		Short:   "Remove all tokens with a name, or one token by its ID",
		Example: "  conclave access token delete ci",
		Args:    accessArgs,
		RunE:    command.RunE(env, runTokenRemove, &opts, &opts.name),
	}
}

func runTokenRemove(ctx context.Context, env *command.Env, opts *tokenRemoveOptions) error {
	name := tokenName(opts.name)
	if command.LooksLikeToken.MatchString(name) {
		return errors.New("expected a name or ID, not the token itself; whoami shows a token's ID")
	}
	matches := func(t access.Token) bool { return t.Name == name || t.ID() == name }
	return env.Write(ctx, func(w command.Conn) (uint64, error) {
		return updateAccess(w.Ctx, w.Client, "", func(d *access.Document, _ time.Time) error {
			if !slices.ContainsFunc(d.Tokens, matches) {
				return noSuchToken(env, name)
			}
			d.Tokens = slices.DeleteFunc(d.Tokens, matches)
			return nil
		})
	})
}

func noSuchToken(env *command.Env, name string) error {
	return fmt.Errorf("token %q %w; list the tokens with: %s access token list",
		name, client.ErrNotFound, env.ProgramName())
}
