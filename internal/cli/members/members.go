package members

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// Command returns the members command.
func Command(env *command.Env) *cobra.Command {
	c := &AdminClient{Env: env}
	cmd := command.Group(&cobra.Command{
		Use:   "members",
		Short: "Show and change the members of a cluster",
		Long: `Show and change the members of a cluster through the nodes' operations ports.

List all nodes in --ops, because only the leader makes changes. Authenticate with
--token-file or CONCLAVE_ADMIN_TOKEN, or over HTTPS with --cert and --cert-key.
If the operator manages the cluster, only the operator can change its membership.`,
		Example: "  conclave members list --ops http://cfg-0:8402,http://cfg-1:8402 --token-file token",
	}, listCommand(c), addCommand(c), promoteCommand(c), removeCommand(c),
		transferCommand(c), snapshotCommand(c), verifyCommand(c))
	flags := cmd.PersistentFlags()
	flags.StringSliceVar(&c.Ops, "ops", nil,
		"comma-separated operations URLs of the nodes; env CONCLAVE_OPS (default "+DefaultOps+")")
	flags.StringVar(&c.TokenFile, "token-file", "", "file whose first line is the admin token; env CONCLAVE_ADMIN_TOKEN_FILE")
	flags.StringVar(&c.token, "token", "", "admin token; prefer env CONCLAVE_ADMIN_TOKEN, which process listings don't show")
	return cmd
}

func listCommand(c *AdminClient) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the members and their replication progress",
		Example: "  conclave members list --ops http://cfg-0:8402,http://cfg-1:8402,http://cfg-2:8402",
		RunE:    runE(c, runList, nil),
	}
}

func runList(ctx context.Context, c *AdminClient, _ *struct{}) error {
	status, err := c.anyStatus(ctx)
	if err != nil {
		return err
	}
	if c.Output != command.OutputText {
		return c.Encode(status)
	}
	return c.showMembers(status)
}

// anyStatus returns the status of the leader, or of any node that answers.
func (c *AdminClient) anyStatus(ctx context.Context) (*admin.Status, error) {
	all, leader := c.statuses(ctx)
	if err := checkOneCluster(all); err != nil {
		c.Warnf("%v", err)
	}
	c.warnOfUnknownPeers(all)
	if leader != nil {
		return leader.status, nil
	}
	var best *admin.Status
	var lastErr error
	var problem *admin.Problem
	for _, node := range all {
		switch {
		case node.err != nil:
			if !errors.As(lastErr, &problem) { // A node's error response is more useful than a connection error.
				lastErr = node.err
			}
		// Prefer the first node that is running.
		case best == nil || best.State != admin.StateRunning:
			best = node.status
		}
	}
	if best == nil {
		return nil, lastErr
	}
	return best, nil
}

// showMembers prints the cluster and the responding node, then a table of the members.
func (c *AdminClient) showMembers(status *admin.Status) error {
	leader := status.Leader
	if leader == "" {
		leader = "none known"
	}
	state := string(status.State)
	if !status.Ready {
		state += ", not ready: " + status.NotReadyReason
	}
	table := command.NewTable(c.Stdout) // Flush reports write errors.
	fmt.Fprintf(table, "Cluster:\t%s\nLeader:\t%s, term %d\n", status.ClusterID, leader, status.Term)
	fmt.Fprintf(table, "Answered by:\t%s (member %s at %s), %s\n\n", status.Name, status.MemberID, status.Address, state)
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(table, "NAME\tID\tROLE\tADDRESS\tPROGRESS\tLAG\tHEARD FROM")
	for _, m := range status.Members {
		role := m.Role
		// Only the leader reports these three.
		progress := "-"
		lag := "-"
		lastContact := "-"
		switch {
		case m.MemberID == status.LeaderID:
			role += ", leader"
		case m.Progress != "":
			progress = describeProgress(m)
			if m.LagEntries != nil {
				lag = fmt.Sprint(*m.LagEntries)
			}
			if m.SinceContactMillis != nil {
				lastContact = fmt.Sprintf("%d ms ago", *m.SinceContactMillis)
			}
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", m.Name, m.MemberID, role, m.Address, progress, lag, lastContact)
	}
	return table.Flush()
}

// describeProgress returns a member's replication state, followed by its problems.
func describeProgress(m admin.Member) string {
	progress := m.Progress
	// A parked member is quarantined, and serves no data.
	if m.Parked {
		progress += ", parked"
	}
	if m.DiskFull {
		progress += ", disk full"
	}
	if m.NotPromotableReason != "" {
		progress += ", can't vote yet: " + m.NotPromotableReason
	}
	return progress
}
