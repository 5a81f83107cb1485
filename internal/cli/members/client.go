package members

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

const (
	// DefaultOps is the operations port of a node on this machine.
	DefaultOps = "http://127.0.0.1:8402"
	// membersTimeout is the default --timeout. Changing voters and reading a disk are slow.
	membersTimeout = time.Minute
	// statusTimeout limits a status request. A node whose loop hangs needs two seconds.
	statusTimeout = 5 * time.Second
	// pollInterval is the time between two status requests.
	pollInterval = 200 * time.Millisecond
)

// AdminClient reaches the operations ports of the nodes in --ops.
type AdminClient struct {
	*command.Env
	// Ops holds the URLs of the operations ports, which serve the admin API.
	Ops []string
	// token is the admin token. Unless --token sets it, Prepare finds it.
	token     string
	TokenFile string
	// http sends the requests. Prepare sets it.
	http *http.Client
}

// Prepare checks the flags, and finds the nodes and the admin token. It returns the context that limits the
// command. Call it before Node.
func (c *AdminClient) Prepare(ctx context.Context) (context.Context, context.CancelFunc, error) {
	if !c.Changed("timeout") {
		c.Timeout = membersTimeout
	}
	if c.Timeout <= 0 {
		return nil, nil, fmt.Errorf("--timeout %v: expected a positive duration, such as 10s", c.Timeout)
	}
	if err := c.findOps(); err != nil {
		return nil, nil, err
	}
	// The URL in "members add --node" may need the TLS flags, even if no URL in --ops does.
	if !c.Changed("node") {
		command.WarnUnusedTLS(c.Env, c.Ops)
	}
	if c.token != "" {
		c.WarnIgnored("--token takes precedence", "token-file")
	}
	if err := c.findToken(); err != nil {
		return nil, nil, err
	}
	transport, err := c.Transport()
	if err != nil {
		return nil, nil, err
	}
	c.http = &http.Client{Transport: transport}
	// Errors from here on are not usage errors.
	c.Connected = true
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	return ctx, cancel, nil
}

// findOps sets and checks c.Ops. The URLs come from --ops, CONCLAVE_OPS, a tunnel to a RaftCluster, or DefaultOps.
func (c *AdminClient) findOps() error {
	if len(c.Ops) == 0 {
		c.Ops = command.SplitList(c.Getenv("CONCLAVE_OPS"))
	}
	byDefault := len(c.Ops) == 0
	if byDefault {
		c.Ops = []string{DefaultOps}
	}
	if err := c.reachOps(); err != nil {
		return err
	}
	if byDefault && c.Kube.Tunnel == nil {
		if err := c.checkDefaultOps(); err != nil {
			return err
		}
	}
	for _, url := range c.Ops {
		if err := (&admin.Client{BaseURL: url}).Check(); err != nil {
			return fmt.Errorf("--ops %s: %w", url, err)
		}
	}
	return nil
}

// reachOps points c.Ops at a kubectl tunnel, if the command is for a RaftCluster. The operations ports accept only
// admins, so it also reads the cluster's admin token, unless a flag gives a credential.
func (c *AdminClient) reachOps() (err error) {
	if c.Kube.Account != "" {
		return errors.New("--service-account: this command needs the admin token; omit the flag")
	}
	if err := c.ReachCluster("ops", "CONCLAVE_OPS", c.Ops); err != nil {
		return err
	}
	if c.Kube.Tunnel == nil {
		return nil
	}
	c.Ops = c.Kube.Tunnel.Ops()
	hasCredential := c.token != "" || c.TokenFile != "" || len(c.GivenFlags("cert")) > 0
	if !hasCredential {
		c.token, err = c.Kube.Cluster.AdminToken(c.Cmd.Context())
	}
	return err
}

// checkDefaultOps runs if the user gave no operations URL. It keeps a command from acting on the local node
// while --endpoint names another cluster's client port. A local endpoint on an unusual port, or a remote one in
// CONCLAVE_ENDPOINT, only gets a warning, because the default may be what the user means.
func (c *AdminClient) checkDefaultOps() error {
	for _, endpoint := range c.Endpoints {
		parsed, err := url.Parse(endpoint)
		if err != nil || parsed.Host == "" {
			parsed = &url.URL{Scheme: "http", Host: endpoint}
		}
		host := parsed.Hostname()
		local := host == "localhost" || net.ParseIP(host).IsLoopback()
		switch {
		// These are the default client ports of the local node.
		case local && (parsed.Port() == "8400" || parsed.Port() == "8443"):
		case !local && c.Changed("endpoint"):
			return fmt.Errorf("--endpoint names a client port, but this command needs the operations port; pass --ops, such as --ops %s://%s",
				parsed.Scheme, net.JoinHostPort(host, "8402"))
		default:
			c.Warnf("using the operations port %s, not %s; pass --ops or set CONCLAVE_OPS to reach another node",
				DefaultOps, parsed.Redacted())
			return nil
		}
	}
	return nil
}

// findToken loads the admin token from the flags, or else from the environment. A client certificate can replace
// the token.
func (c *AdminClient) findToken() (err error) {
	if c.token == "" && c.TokenFile == "" {
		c.token = c.Getenv("CONCLAVE_ADMIN_TOKEN")
		c.TokenFile = c.Getenv("CONCLAVE_ADMIN_TOKEN_FILE")
	}
	switch {
	case c.token != "", c.TokenFile == "" && c.TLS.Certificate != "":
		return nil
	case c.TokenFile == "":
		return errors.New("credentials are required: pass --admin-token-file, set CONCLAVE_ADMIN_TOKEN, or use --cert and --cert-key over HTTPS")
	}
	if c.token, err = command.ReadToken(command.TrimPath(c.TokenFile)); err != nil {
		source := "CONCLAVE_ADMIN_TOKEN_FILE"
		if given := c.GivenFlags("admin-token-file", "token-file"); len(given) > 0 {
			source = "--" + given[0].Name
		}
		return fmt.Errorf("%s: %w", source, err)
	}
	return nil
}

// Node returns the client for one node.
func (c *AdminClient) Node(url string) *admin.Client {
	return &admin.Client{BaseURL: url, Token: c.token, HTTPClient: c.http}
}

// runE is command.RunE for a members command. It checks the shared flags and applies --timeout.
func runE[O any](
	c *AdminClient, run func(context.Context, *AdminClient, *O) error, opts *O, fields ...*string,
) command.Action {
	return command.RunE(c, func(ctx context.Context, c *AdminClient, opts *O) error {
		ctx, cancel, err := c.Prepare(ctx)
		if err != nil {
			return err
		}
		defer cancel()
		c.Advise = func(err error) string { return advice(c.Env, err) }
		return run(ctx, c, opts)
	}, opts, fields...)
}
