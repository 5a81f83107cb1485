package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"

	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/pkg/client"
)

const tokenBytesMax = 8 << 10

// Credentials holds the token for the client ports.
type Credentials struct {
	// These are the values of --client-token-file, --admin-token-file and --admin.
	clientFile, adminFile string
	admin                 bool
	// contextFile is the token file of the saved context.
	contextFile string

	// Token is the bearer token, or "" if the caller has no token.
	Token string
	// renew returns the current token. It is nil if the token can't change.
	renew func(context.Context) (string, error)
	// SignedIn is set if Token comes from conclave login.
	SignedIn bool
}

// AddFlags adds the flags that select a token.
func (creds *Credentials) AddFlags(flags *pflag.FlagSet) {
	flags.StringVar(&creds.clientFile, "client-token-file", "",
		"file with your token; env CONCLAVE_CLIENT_TOKEN_FILE or CONCLAVE_CLIENT_TOKEN")
	flags.StringVar(&creds.adminFile, "admin-token-file", "", "file with the admin token")
	flags.StringVar(&creds.adminFile, "token-file", "", "same as --admin-token-file")
	flags.BoolVar(&creds.admin, "admin", false, "use the admin token from CONCLAVE_ADMIN_TOKEN or CONCLAVE_ADMIN_TOKEN_FILE")
}

// MergeAdminTokenFlags copies --admin-token-file to the command's --token-file, so that
// commands read only one of the two names.
func MergeAdminTokenFlags(env *Env) error {
	given := env.GivenFlags("admin-token-file")
	switch {
	case len(given) == 0:
		return nil
	case env.Changed("token-file"):
		return errors.New("use either --admin-token-file or --token-file, not both")
	}
	return errors.Join(RefuseEmpty(given), env.Cmd.Flags().Set("token-file", given[0].Value.String()))
}

// logIn sets env.Login.Token from the first source that applies: flags, environment variables, the saved
// context, the session of conclave login, and last the cluster's admin Secret in Kubernetes. Without any, the
// caller stays anonymous. --admin skips the user's own token variable, certificate and session.
func (env *Env) logIn() error {
	creds := &env.Login
	if err := checkLoginFlags(env); err != nil {
		return err
	}
	switch {
	case creds.Token != "":
		return nil
	case creds.clientFile != "":
		return creds.useFile("--client-token-file", creds.clientFile)
	case creds.adminFile != "":
		return creds.useFile("--"+env.GivenFlags("admin-token-file", "token-file")[0].Name, creds.adminFile)
	case env.Kube.Account != "":
		return logInAsAccount(env)
	case !creds.admin && hasTokenVariable(env, "CONCLAVE_CLIENT_TOKEN"):
		return useTokenVariable(env, "CONCLAVE_CLIENT_TOKEN")
	case !creds.admin && env.TLS.Certificate != "":
		// The client certificate identifies the caller, so no token is needed.
		return nil
	case env.mayUseAdminVariable() && hasTokenVariable(env, "CONCLAVE_ADMIN_TOKEN"):
		return useTokenVariable(env, "CONCLAVE_ADMIN_TOKEN")
	case creds.contextFile != "":
		return creds.useFile("the context's token file", creds.contextFile)
	case !creds.admin:
		// An expired sign-in is an error. Falling back to the admin Secret would record this person's writes as the
		// admin's.
		if found, err := env.useSession(); found {
			return err
		}
	}
	switch {
	case env.Kube.Cluster != nil:
		return logInWithSecret(env)
	case creds.admin:
		return errors.New("--admin: set CONCLAVE_ADMIN_TOKEN or CONCLAVE_ADMIN_TOKEN_FILE, or pass --admin-token-file instead")
	}
	return nil
}

// mayUseAdminVariable reports whether CONCLAVE_ADMIN_TOKEN may be sent to a client port. The variable is meant for
// the operations ports, so that takes --admin, or one of the access commands (env.AdminByDefault).
func (env *Env) mayUseAdminVariable() bool {
	if env.Kube.Cluster != nil {
		return false // A RaftCluster's admin token comes from its own Secret.
	}
	return env.Login.admin || env.AdminByDefault
}

func checkLoginFlags(env *Env) error {
	given := env.GivenFlags("client-token-file", "token-file", "service-account", "admin")
	if len(given) > 1 {
		return fmt.Errorf("use either --%s or --%s, not both", given[0].Name, given[1].Name)
	}
	return RefuseEmpty(given)
}

// RefuseEmpty returns an error if a flag has an empty value. This keeps an unset shell variable from selecting
// another identity or cluster.
func RefuseEmpty(flags []*pflag.Flag) error {
	for _, flag := range flags {
		if flag.Value.String() == "" {
			return fmt.Errorf("--%s is empty; pass a value, or omit the flag", flag.Name)
		}
	}
	return nil
}

// hasTokenVariable reports whether the environment sets name or name_FILE.
func hasTokenVariable(env *Env, name string) bool {
	return env.Getenv(name) != "" || env.Getenv(name+"_FILE") != ""
}

func useTokenVariable(env *Env, name string) error {
	if token := env.Getenv(name); token != "" {
		return env.Login.use(name, token)
	}
	return env.Login.useFile(name+"_FILE", env.Getenv(name+"_FILE"))
}

// use validates and selects a token. source names its flag or variable in the error.
func (creds *Credentials) use(source, token string) error {
	if !isToken(token) || len(token) > tokenBytesMax {
		return fmt.Errorf(`%s: expected a token of at most %d ASCII characters, without spaces or "Bearer"`,
			source, tokenBytesMax)
	}
	creds.Token = token
	return nil
}

// useFile selects the token in a file. A regular file is read again on renewal, so the token can be rotated.
func (creds *Credentials) useFile(source, name string) error {
	name = TrimPath(name)
	token, err := ReadToken(name)
	if errors.As(err, new(*os.PathError)) && LooksLikeToken.MatchString(name) {
		return fmt.Errorf("%s: expected a file name; to pass the token itself, set CONCLAVE_CLIENT_TOKEN", source)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() { // a pipe can be read only once
		creds.renew = func(context.Context) (string, error) { return ReadToken(name) }
	}
	return creds.use(source, token)
}

// LooksLikeToken matches store tokens ("conclave_" and 43 characters) and JWTs, whose first two parts start with
// "eyJ". No error may quote them.
var LooksLikeToken = regexp.MustCompile(`^(conclave_[-\w]{43}$|eyJ[-\w]+\.eyJ)`)

// newClient returns a client that starts with the chosen token, and gets later ones from renew, if renew is set.
func (creds *Credentials) newClient(o client.Options) (*client.Client, error) {
	if creds.renew == nil {
		o.Token = creds.Token
		return client.New(o)
	}
	usedInitialToken := false
	o.TokenFunc = func(ctx context.Context) (string, error) {
		if usedInitialToken {
			return creds.renew(ctx)
		}
		usedInitialToken = true
		return creds.Token, nil
	}
	return client.New(o)
}

// Denied reports whether err is an authentication or authorization failure.
func Denied(err error) bool {
	return errors.Is(err, client.CodeUnauthenticated) || errors.Is(err, client.CodeUnknownKey) ||
		errors.Is(err, client.CodeForbidden)
}

// mayNeedPrefix reports whether a command on channels or readers ran without --prefix. It may then have been
// denied only because the user's permissions don't cover the whole namespace.
func mayNeedPrefix(env *Env) bool {
	if env.Cmd == nil || !env.Cmd.HasParent() || env.Changed("prefix") {
		return false
	}
	group := env.Cmd.Parent().Name()
	return group == "channel" || group == "rollout" || group == "readers"
}

// prefixAdvice says when --prefix helps. The user was denied access, so the text depends only on the command,
// and reveals nothing about a channel.
func prefixAdvice(env *Env) string {
	switch env.Cmd.Name() {
	case "list":
		return "If your right to read or write covers only a prefix, pass it with --prefix. "
	case "set", "delete":
		return "Permissions on a channel's layers don't allow changing the channel. " +
			"If you may read and write its whole prefix, pass it with --prefix.\n"
	}
	return "A channel with layers needs read on all of them, and write on the last to roll out. " +
		"If it has none, and your permissions cover its whole prefix, pass it with --prefix.\n"
}

// deniedAdvice returns the advice for a 403 (CodeForbidden) or a 401. The Cause of a 401 is "missing" if the
// request had no credential, and otherwise says what is wrong with the credential.
func deniedAdvice(env *Env, failure *client.Error) string {
	switch {
	case failure.Code == client.CodeForbidden && failure.Detail == "": // the end of a watch names no cause
		return "Your credential was revoked or removed, or the rules changed. Find out which with: {conclave} whoami NAMESPACE\n" +
			"Then ask an admin for a new credential or a rule."
	case failure.Code == client.CodeForbidden:
		const rules = "Show your rights with: {conclave} whoami NAMESPACE\nAn admin can add a rule with: {conclave} access edit NAMESPACE\n" +
			"If the RaftCluster declares that namespace's rules, add the rule there instead."
		if mayNeedPrefix(env) {
			return prefixAdvice(env) + rules
		}
		return rules
	case failure.Code == client.CodeUnknownKey:
		return "A new signing key reaches the nodes within minutes. Wait longer with --timeout, or check that the token is from this Kubernetes cluster."
	// The nodes have no public keys with which to verify the token of --service-account.
	case failure.Cause == "no_keys" && env.Kube.Account != "":
		return "ServiceAccount tokens need spec.access in the RaftCluster. An empty one is enough: access: {}"
	// The command ran anonymously, because the user may not read the admin Secret.
	case env.Kube.secretErr != nil:
		return fmt.Sprintf("Pass --service-account or --client-token-file. The admin token is unavailable: %v",
			env.Kube.secretErr)
	case failure.Cause == "missing" && hasTokenVariable(env, "CONCLAVE_ADMIN_TOKEN"):
		return "Add --admin to use the admin token from the environment, or pass --client-token-file."
	case failure.Cause != "missing" && failure.Cause != "":
		return "" // the detail ends with the remedy for its cause
	}
	return "Pass a valid token with --client-token-file or CONCLAVE_CLIENT_TOKEN, or the admin token with --admin-token-file.\n" +
		"If the cluster has sign-in, run: {conclave} login"
}
