package members

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/cli/command"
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
	if len(c.Ops) == 0 {
		c.Ops = command.SplitList(c.Getenv("CONCLAVE_OPS"))
	}
	byDefault := len(c.Ops) == 0
	if byDefault {
		c.Ops = []string{DefaultOps}
	}
	if err := c.reachOps(); err != nil {
		return nil, nil, err
	}
	// "members add --node URL" skips this check of the default address.
	if byDefault && c.Kube.Tunnel == nil && !c.Changed("node") {
		if err := c.checkDefaultOps(); err != nil {
			return nil, nil, err
		}
	}
	for _, url := range c.Ops {
		if err := (&admin.Client{BaseURL: url}).Check(); err != nil {
			return nil, nil, fmt.Errorf("--ops %s: %w", url, err)
		}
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
		c.token, c.TokenFile = c.Getenv("CONCLAVE_ADMIN_TOKEN"), c.Getenv("CONCLAVE_ADMIN_TOKEN_FILE")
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

// nodeStatus is a node's status, or the error of the request.
type nodeStatus struct {
	client *admin.Client
	status *admin.Status
	err    error
}

// statuses requests the status of all nodes in parallel. It returns when all have responded, or soon after a
// leader has. While a node is unresponsive, it keeps polling the others, because they may be electing a new
// leader.
func (c *AdminClient) statuses(ctx context.Context) (all []nodeStatus, leader *nodeStatus) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	all = make([]nodeStatus, len(c.Ops))
	var requests sync.WaitGroup
	var answered atomic.Int64
	for i, url := range c.Ops {
		requests.Go(func() {
			client := c.Node(url)
			status, err := client.Status(ctx)
			all[i] = nodeStatus{client, status, err}
			// Polling ends once every node has responded or failed. Until then, each goroutine that has a status
			// polls its node to see whether it becomes the leader.
			if answered.Add(1) == int64(len(all)) {
				cancel()
			} else if err == nil && all[i].awaitLeading(ctx) {
				// Give the other nodes a moment to respond, so that checkOneCluster can detect a different
				// cluster.
				time.AfterFunc(command.IdentityTimeout, cancel)
			}
		})
	}
	requests.Wait()
	for i := range all {
		if all[i].err == nil && all[i].status.Role == "Leader" {
			return all, &all[i]
		}
	}
	return all, nil
}

// checkOneCluster returns an error if the ready nodes belong to several clusters.
func checkOneCluster(all []nodeStatus) error {
	var identities []command.ClusterIdentity
	for _, node := range all {
		if node.err != nil || !node.status.Ready {
			continue
		}
		identity := command.ClusterIdentity{Source: node.client.BaseURL, ID: node.status.ClusterID}
		for _, member := range node.status.Members {
			identity.Members = append(identity.Members, member.MemberID)
		}
		identities = append(identities, identity)
	}
	if err := command.CheckOneCluster(identities...); err != nil {
		return fmt.Errorf("%w; list only one cluster in --ops, and stop the nodes that a recovery left behind", err)
	}
	return nil
}

// awaitLeading refreshes the status until its node leads or ctx ends.
func (node *nodeStatus) awaitLeading(ctx context.Context) bool {
	for node.status.Role != "Leader" {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pollInterval):
		}
		if status, err := node.client.Status(ctx); err == nil {
			node.status = status
		}
	}
	return true
}

// leader returns the leader and its status. It waits for an election, but fails at once if the
// leader is not in --ops.
func (c *AdminClient) leader(ctx context.Context) (*admin.Client, *admin.Status, error) {
	for previousErr := error(nil); ; {
		all, leader := c.statuses(ctx)
		if err := checkOneCluster(all); err != nil {
			return nil, nil, err
		}
		if leader != nil {
			return leader.client, leader.status, nil
		}
		if previousErr != nil && ctx.Err() != nil {
			return nil, nil, previousErr // ctx cut this round short, so the previous error is more useful.
		}
		// No node claims to lead. Find out whom the nodes name as their leader, and whether any request failed.
		// A permanent error, such as a wrong token, ends the wait.
		leaderName, err := "", error(nil)
		for _, node := range all {
			switch {
			case node.err != nil:
				if problem := (*admin.Problem)(nil); errors.As(node.err, &problem) && !problem.Retryable {
					return nil, nil, node.err
				}
				err = node.err
			case node.status.Leader != "":
				leaderName = node.status.Leader
			}
		}
		leaderResponded := slices.ContainsFunc(all, func(node nodeStatus) bool {
			return node.err == nil && node.status.Name == leaderName
		})
		// All nodes responded, and none of them is the leader that they name, so waiting won't help.
		if leaderName != "" && err == nil && !leaderResponded {
			return nil, nil, &noLeaderError{leader: leaderName}
		}
		if err == nil {
			err = &noLeaderError{leader: leaderName}
		}
		select {
		case <-ctx.Done():
			return nil, nil, err
		case <-time.After(pollInterval):
			previousErr = err
		}
	}
}

// noLeaderError reports that no node in --ops leads.
type noLeaderError struct{ leader string }

func (e *noLeaderError) Error() string {
	if e.leader == "" {
		return "no leader is known"
	}
	return fmt.Sprintf("%s is the leader, but is not in --ops", e.leader)
}

// findMember finds a member by its ID, or by a unique name.
func findMember(status *admin.Status, nameOrID string) (admin.Member, error) {
	var found []admin.Member
	var ids []string
	for _, m := range status.Members {
		if m.MemberID == command.NormalizeWord(nameOrID) {
			return m, nil
		}
		if m.Name == command.Trim(nameOrID) {
			found, ids = append(found, m), append(ids, m.MemberID)
		}
	}
	switch len(found) {
	case 0:
		return admin.Member{}, &MemberError{text: fmt.Sprintf("there is no member %q", nameOrID), Missing: true}
	case 1:
		return found[0], nil
	default:
		return admin.Member{}, &MemberError{
			text: fmt.Sprintf("%d members are named %q: pass an ID instead, %s",
				len(found), nameOrID, strings.Join(ids, " or ")),
		}
	}
}

// MemberError reports a member that is missing, ambiguous or in the wrong state.
type MemberError struct {
	text    string
	Missing bool
}

func (e *MemberError) Error() string { return e.text }

// reachOps is ReachCluster for the operations ports, which accept only admins.
func (c *AdminClient) reachOps() (err error) {
	if c.Kube.Account != "" {
		return errors.New("--service-account: this command needs the admin token; omit the flag")
	}
	if err := c.ReachCluster("ops", "CONCLAVE_OPS", c.Ops); err != nil || c.Kube.Tunnel == nil {
		return err
	}
	c.Ops = c.Kube.Tunnel.Ops()
	if c.token == "" && c.TokenFile == "" && len(c.GivenFlags("cert")) == 0 {
		c.token, err = c.Kube.Cluster.AdminToken(c.Cmd.Context())
	}
	return err
}
