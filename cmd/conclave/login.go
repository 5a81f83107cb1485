package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/pkg/client"
)

const tokenBytesMax = 8 << 10

// login is the credential for the client ports.
type login struct {
	clientFile, adminFile string
	admin                 bool

	// token is empty for a caller without one. renew is nil if the token can't change.
	token string
	renew func(context.Context) (string, error)
}

func (l *login) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&l.clientFile, "client-token-file", "", "file with your token; env CONCLAVE_CLIENT_TOKEN_FILE or CONCLAVE_CLIENT_TOKEN")
	flags.StringVar(&l.adminFile, "token-file", "", "file with the admin token")
	flags.BoolVar(&l.admin, "admin", false, "use the admin token from CONCLAVE_ADMIN_TOKEN or CONCLAVE_ADMIN_TOKEN_FILE")
}

// logIn chooses the token: flags first, then variables. The admin variables are meant
// for the operations ports, so only --admin and the access commands send them elsewhere.
func (s *session) logIn() error {
	l := &s.login
	if err := s.checkLoginFlags(); err != nil {
		return err
	}
	switch {
	case l.token != "":
		return nil
	case l.clientFile != "":
		return l.useFile("--client-token-file", l.clientFile)
	case l.adminFile != "":
		return l.useFile("--token-file", l.adminFile)
	case s.kube.account != "":
		return s.logInAsAccount()
	case !l.admin && s.hasTokenVariable("CONCLAVE_CLIENT_TOKEN"):
		return s.useTokenVariable("CONCLAVE_CLIENT_TOKEN")
	case !l.admin && s.tls.Certificate != "":
		return nil
	case s.kube.cluster != nil:
		return s.logInWithSecret()
	case (l.admin || isAccessCommand(s.called)) && s.hasTokenVariable("CONCLAVE_ADMIN_TOKEN"):
		return s.useTokenVariable("CONCLAVE_ADMIN_TOKEN")
	case l.admin:
		return errors.New("--admin: set CONCLAVE_ADMIN_TOKEN or CONCLAVE_ADMIN_TOKEN_FILE, or pass --token-file instead")
	}
	return nil
}

func (s *session) checkLoginFlags() error {
	given := s.givenFlags("client-token-file", "token-file", "service-account", "admin")
	if len(given) > 1 {
		return fmt.Errorf("use either --%s or --%s, not both", given[0].Name, given[1].Name)
	}
	return refuseEmpty(given)
}

// givenFlags returns those of the named flags that the user passed.
func (s *session) givenFlags(names ...string) (given []*pflag.Flag) {
	for _, name := range names {
		if s.called != nil && s.called.Flags().Changed(name) {
			given = append(given, s.called.Flag(name))
		}
	}
	return given
}

// refuseEmpty keeps an unset shell variable from selecting another identity or cluster.
func refuseEmpty(flags []*pflag.Flag) error {
	for _, flag := range flags {
		if flag.Value.String() == "" {
			return fmt.Errorf("--%s is empty; pass a value, or omit the flag", flag.Name)
		}
	}
	return nil
}

func (s *session) hasTokenVariable(name string) bool { return s.env(name)+s.env(name+"_FILE") != "" }

func (s *session) useTokenVariable(name string) error {
	if token := s.env(name); token != "" {
		return s.login.use(name, token)
	}
	return s.login.useFile(name+"_FILE", s.env(name+"_FILE"))
}

func (l *login) use(source, token string) error {
	if !isToken(token) || len(token) > tokenBytesMax {
		return fmt.Errorf(`%s: expected a token of at most %d ASCII characters, without spaces or "Bearer"`, source, tokenBytesMax)
	}
	l.token = token
	return nil
}

func (l *login) useFile(source, name string) error {
	name = tidyPath(name)
	token, err := readToken(name)
	if errors.As(err, new(*os.PathError)) && looksLikeToken.MatchString(name) {
		return fmt.Errorf("%s: expected a file name; to pass the token itself, set CONCLAVE_CLIENT_TOKEN", source)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() { // a pipe can be read only once
		l.renew = func(context.Context) (string, error) { return readToken(name) }
	}
	return l.use(source, token)
}

// looksLikeToken matches store tokens and JWTs, which no error may quote.
var looksLikeToken = regexp.MustCompile(`^(conclave_[-\w]{43}$|eyJ[-\w]+\.eyJ)`)

// newClient returns a client that starts with the chosen token.
func (l *login) newClient(o client.Options) (*client.Client, error) {
	if l.renew == nil {
		o.Token = l.token
		return client.New(o)
	}
	started := false
	o.TokenFunc = func(ctx context.Context) (string, error) {
		if started {
			return l.renew(ctx)
		}
		started = true
		return l.token, nil
	}
	return client.New(o)
}

func denied(err error) bool {
	return errors.Is(err, client.CodeUnauthenticated) || errors.Is(err, client.CodeUnknownKey) || errors.Is(err, client.CodeForbidden)
}

// deniedAdvice is advice for a 401 or 403.
func (s *session) deniedAdvice(failure *client.Error) string {
	switch {
	case failure.Code == client.CodeForbidden && failure.Detail == "": // the end of a watch names no cause
		return "Your credential was revoked or removed, or the rules changed. Find out which with: {conclave} whoami NAMESPACE\n" +
			"Then ask an admin for a new credential or a rule."
	case failure.Code == client.CodeForbidden:
		return "Show your rights with: {conclave} whoami NAMESPACE\nAn admin can add a rule with: {conclave} access edit NAMESPACE"
	case failure.Code == client.CodeUnknownKey:
		return "A new signing key reaches the nodes within minutes. Wait longer with --timeout, or check that the token is from this Kubernetes cluster."
	case failure.Cause == "no_keys" && s.kube.account != "":
		return "ServiceAccount tokens need spec.access in the RaftCluster. An empty one is enough: access: {}"
	case s.kube.secretErr != nil:
		return fmt.Sprintf("Pass --service-account or --client-token-file. The admin token is unavailable: %v", s.kube.secretErr)
	case failure.Cause == "missing" && s.hasTokenVariable("CONCLAVE_ADMIN_TOKEN"):
		return "Add --admin to use the admin token from the environment, or pass --client-token-file."
	case failure.Cause != "missing" && strings.Contains(failure.Detail, "; "):
		return "" // the detail ends with the remedy for its cause
	}
	return "Pass a valid token with --client-token-file or CONCLAVE_CLIENT_TOKEN, or the admin token with --token-file."
}
