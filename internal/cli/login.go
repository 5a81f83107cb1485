package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/login"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/client"
)

var credentialFlags = []string{"client-token-file", "token-file", "service-account", "admin"}

type loginOptions struct {
	device, yes bool
	port        uint16
	providerCA  string
}

func loginCommand(env *command.Env) *cobra.Command {
	var opts loginOptions
	cmd := &cobra.Command{
		Use:   "login",
		Short: "Sign in with the cluster's OpenID Connect provider",
		Long: `Sign in with the cluster's OpenID Connect provider, in the browser from BROWSER or the
default one. Later commands for the same endpoints or RaftCluster act as you, unless a
flag or variable gives another credential. --timeout doesn't limit the wait for you.`,
		Example: "  conclave login\n  conclave login --cluster cfg -n shop --device",
		RunE:    command.RunE(env, runLogin, &opts),
	}
	cmd.Flags().BoolVar(&opts.device, "device", false, "print a code to enter in a browser on any machine")
	cmd.Flags().Uint16Var(&opts.port, "port", 0, "port of the redirect URI http://127.0.0.1:PORT/callback (default: a free one)")
	cmd.Flags().StringVar(&opts.providerCA, "provider-ca", "",
		"PEM file with the CAs to trust for the provider (default: as last time, or system CAs)")
	cmd.Flags().BoolVar(&opts.yes, "yes", false, "trust the provider that the cluster names without asking")
	cmd.MarkFlagsMutuallyExclusive("device", "port")
	return cmd
}

// runLogin signs the user in with the cluster's provider. It saves the tokens only after a request with the ID
// token has succeeded.
func runLogin(ctx context.Context, env *command.Env, opts *loginOptions) error {
	env.WarnIgnored("login gets a credential of its own", credentialFlags...)
	store := login.OpenStore(env.Getenv)
	if store.Path == "" {
		return login.ErrNoHome
	}
	config, err := trustedProvider(ctx, env, store, opts)
	if err != nil {
		return err
	}
	provider, err := login.Discover(ctx, config)
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return fmt.Errorf("%w; pass its CA with --provider-ca", err)
	} else if err != nil {
		return err
	}
	tokens, err := signIn(ctx, env, provider, opts)
	if err != nil {
		return err
	}
	me, err := requestWithToken(ctx, env, tokens.ID,
		func(ctx context.Context, c *client.Client) (*client.Identity, error) { return c.WhoAmI(ctx, "") })
	if err != nil {
		return err
	}
	if err := store.Save(ctx, login.Session{Targets: env.SessionTargets(), Provider: config, Tokens: tokens}); err != nil {
		return fmt.Errorf("save your tokens: %w", err)
	}
	if me.Warning != "" {
		env.Warnf("%s", me.Warning)
	}
	if tokens.Refresh == "" {
		env.Warnf("the provider gave no refresh token, so this sign-in ends at %s; it needs the scope offline_access, a client that may use refresh tokens, and your consent",
			command.FormatTime(tokens.Expires))
	}
	for _, variable := range []string{"CONCLAVE_CLIENT_TOKEN", "CONCLAVE_CLIENT_TOKEN_FILE", "CONCLAVE_CERT"} {
		if env.Getenv(variable) != "" {
			env.Warnf("%s takes precedence over this sign-in; unset it", variable)
		}
	}
	return env.ShowLine(me, "Signed in as", me.Who)
}

// requestWithToken sends one request with a token, under --timeout.
func requestWithToken[T any](
	ctx context.Context, env *command.Env, token string, ask func(context.Context, *client.Client) (*T, error),
) (*T, error) {
	c, err := env.OpenAs(token)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	return ask(ctx, c)
}

// trustedProvider returns the cluster's OIDC provider. It asks the user before the first use, because a
// malicious node could name another service's client ID to obtain a token for that service.
func trustedProvider(
	ctx context.Context, env *command.Env, store login.Store, opts *loginOptions,
) (config admin.OIDC, err error) {
	if opts.providerCA != "" {
		pem, err := command.ReadPEM(opts.providerCA)
		if err != nil {
			return config, fmt.Errorf("--provider-ca: %w", err)
		}
		config.CA = string(pem)
	}
	offer, err := requestWithToken(ctx, env, "", func(ctx context.Context, c *client.Client) (*client.Login, error) {
		return c.Login(ctx)
	})
	if err != nil {
		return config, err
	}
	if offer.Issuer == "" {
		return config, errors.New("this cluster offers no sign-in; an admin can set spec.access.oidc in the RaftCluster, " +
			"or oidc in the identity file; the node's log names any mistake in that file")
	}
	config.Issuer = offer.Issuer
	config.ClientID = offer.ClientID
	config.Scopes = offer.Scopes
	if err := config.Check(); err != nil {
		return config, fmt.Errorf("the cluster's provider: %w", err)
	}
	warnOfPlainHTTP(env)
	session, err := store.Find(ctx, env.SessionTargets())
	if err != nil {
		return config, err
	}
	old := session.Provider
	if old.Issuer == config.Issuer && old.ClientID == config.ClientID { // The user trusted it at an earlier login.
		config.CA = cmp.Or(config.CA, old.CA)
		return config, nil
	}
	if old.Issuer != "" {
		env.Warnf("this cluster used to name the client %s at %s", old.ClientID, old.Issuer)
	}
	if !opts.yes {
		err = env.Ask(fmt.Sprintf("This cluster will get your tokens for the client %s at %s.\nIs that client meant for this cluster?",
			config.ClientID, config.Issuer))
	}
	return config, err
}

// warnOfPlainHTTP warns of each endpoint to which a token would cross the network unencrypted.
func warnOfPlainHTTP(env *command.Env) {
	if env.Kube.Tunnel != nil {
		return
	}
	for _, endpoint := range env.Endpoints {
		// CheckProviderURL accepts plain HTTP only on loopback.
		if strings.HasPrefix(endpoint, "http:") && admin.CheckProviderURL(endpoint) != nil {
			env.Warnf("your token would travel to %s without TLS; use the HTTPS port", endpoint)
		}
	}
}

// signIn gets tokens by the device flow with --device, and otherwise through a browser on this machine.
func signIn(ctx context.Context, env *command.Env, provider *login.Provider, opts *loginOptions) (login.Tokens, error) {
	if opts.device {
		return provider.Device(ctx, func(address, code string) {
			fmt.Fprintf(env.Stderr, "Open %s and enter the code %s\n", address, code)
		})
	}
	return provider.Browser(ctx, opts.port, func(address string) {
		fmt.Fprintf(env.Stderr, "Sign in with your browser. If it doesn't open, visit this address, or use --device:\n%s\n", address)
		if browser := browserCommand(env, address); browser.Start() == nil {
			go func() { _ = browser.Wait() }()
		}
	})
}

func logoutCommand(env *command.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "logout",
		Short: "Remove the tokens of conclave login",
		Long: `Remove your tokens for this cluster, and ask the provider to revoke the refresh token.
Commands that are running keep their ID token until it expires.`,
		Example: "  conclave logout",
		RunE:    command.RunE(env, runLogout, new(struct{})),
	}
}

func runLogout(ctx context.Context, env *command.Env, _ *struct{}) error {
	env.WarnIgnored("logout removes only the tokens of login", credentialFlags...)
	if err := env.ReachCluster("endpoint", "CONCLAVE_ENDPOINT", env.Endpoints); err != nil {
		return err
	}
	env.Connected = true
	ended, err := login.OpenStore(env.Getenv).Forget(ctx, env.SessionTargets())
	if err != nil {
		return err
	}
	if len(ended) == 0 {
		return env.ShowLine(map[string]bool{"signedOut": false}, "You were not signed in to this cluster")
	}
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	for _, session := range ended {
		if err := session.Revoke(ctx); err != nil {
			env.Warnf("the refresh token is removed here, but not revoked: %v", err)
		}
	}
	return env.ShowLine(map[string]bool{"signedOut": true}, "Signed out")
}
