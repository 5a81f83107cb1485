package members

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// showChange prints summary and the size of the new membership.
func (c *AdminClient) showChange(membership *admin.Membership, summary string) error {
	if c.Output != command.OutputText {
		return c.Encode(membership)
	}
	voters, learners := 0, 0
	for _, m := range membership.Members {
		if m.Role == "Voter" {
			voters++
		} else {
			learners++
		}
	}
	_, err := fmt.Fprintf(c.Stdout, "%s; the cluster has %d voters and %d learners\n", summary, voters, learners)
	return err
}

type addOptions struct {
	member  admin.NewMember
	node    string
	promote bool
}

func addCommand(c *AdminClient) *cobra.Command {
	var opts addOptions
	cmd := &cobra.Command{
		Use:     "add {--node URL | ID NAME ADDRESS}",
		Aliases: []string{"create"},
		Short:   "Add a node as a learner, or with --promote as a voter",
		Long: `Add a node as a learner, which receives the log but doesn't vote. The node must be waiting
to join: it was started with --initial-state existing, or its disk was wiped. Pass its
operations URL in --node, or give its member ID, name and peer address.

After a disk was wiped, first remove the old member by its ID. Two voters can't share a name.`,
		Example: "  conclave members add --node http://cfg-3:8402 --promote\n  conclave members add 00000000000000dd cfg-3 cfg-3:8401",
		Args: func(cmd *cobra.Command, args []string) error {
			if opts.node != "" {
				return command.ExactArgs(0, "none with --node")(cmd, args)
			}
			return command.ExactArgs(3, "--node URL, or ID NAME ADDRESS")(cmd, args)
		},
		RunE: runE(c, runAdd, &opts, &opts.member.MemberID, &opts.member.Name, &opts.member.Address),
	}
	cmd.Flags().StringVar(&opts.node, "node", "", "operations URL of the node to add")
	cmd.Flags().BoolVar(&opts.promote, "promote", false, "wait until the learner has caught up, then promote it to voter")
	return cmd
}

func runAdd(ctx context.Context, c *AdminClient, opts *addOptions) error {
	member, err := c.newMember(ctx, opts)
	if err != nil {
		return err
	}
	membership, err := c.apply(ctx, func(*admin.Status) (admin.Change, error) {
		return admin.Change{Kind: admin.AddLearner, Member: member}, nil
	})
	if err != nil {
		return err
	}
	if !opts.promote {
		return c.showChange(membership, fmt.Sprintf("added %s (%s) as a learner", member.Name, member.MemberID))
	}
	if membership, err = c.promoteWhenReady(ctx, member.MemberID); err != nil {
		return fmt.Errorf("%s (%s) was added as a learner, but not promoted: %w", member.Name, member.MemberID, err)
	}
	return c.showChange(membership, fmt.Sprintf("added %s (%s) and made it a voter", member.Name, member.MemberID))
}

// newMember returns the member in the arguments, or asks the waiting node for its identity.
func (c *AdminClient) newMember(ctx context.Context, opts *addOptions) (admin.NewMember, error) {
	if opts.node == "" {
		return opts.member, nil
	}
	retrying, err := retryingClient(ctx, c.Env) // it may have been started a moment ago
	if err != nil {
		return admin.NewMember{}, err
	}
	client := c.Node(opts.node)
	client.HTTPClient = retrying
	status, err := client.Status(ctx)
	// A node that has just started is briefly Initial.
	deadline := time.Now().Add(statusTimeout)
	for err == nil && status.State == admin.StateInitial && time.Now().Before(deadline) {
		time.Sleep(pollInterval)
		status, err = client.Status(ctx)
	}
	if err != nil {
		return admin.NewMember{}, err
	}
	if status.State != admin.StateAwaitingAdd {
		return admin.NewMember{}, &MemberError{
			text: fmt.Sprintf("node %s at %s is not waiting to join: its state is %s; if it is already a learner, use `members promote`",
				status.Name, opts.node, status.State),
		}
	}
	return admin.NewMember{MemberID: status.MemberID, Name: status.Name, Address: status.Address}, nil
}

// apply passes the leader's status to decide, and sends the change that decide returns, on the condition that
// the membership is still the same. It starts again after a retryable error, or if the leader or the membership
// has changed. It never resends a change whose outcome is unknown.
func (c *AdminClient) apply(
	ctx context.Context, decide func(*admin.Status) (admin.Change, error),
) (*admin.Membership, error) {
	for {
		client, status, err := c.leader(ctx)
		if err != nil {
			return nil, err
		}
		change, err := decide(status)
		if err != nil {
			return nil, err
		}
		change.IfIndex = status.MembershipIndex
		membership, err := client.ChangeMembership(ctx, change)
		if err == nil {
			return membership, nil
		}
		var problem *admin.Problem
		if !errors.As(err, &problem) {
			return nil, markUnknownOutcome(err)
		}
		if !mayResend(problem) {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(pollInterval):
		}
	}
}

// mayResend reports whether a failed change had no effect, and may succeed on another attempt.
func mayResend(problem *admin.Problem) bool {
	if problem.Outcome == admin.OutcomeUnknown {
		return false
	}
	statusWasStale := problem.Code == admin.CodeNotLeader || problem.Code == admin.CodeMembershipChanged
	return problem.Retryable || statusWasStale
}

// UnknownOutcomeError reports a request that was sent and got no response.
type UnknownOutcomeError struct{ error }

// Unwrap returns the cause.
func (e *UnknownOutcomeError) Unwrap() error { return e.error }

// markUnknownOutcome wraps err, unless it is a node's response or a failure to connect.
func markUnknownOutcome(err error) error {
	if errors.As(err, new(*admin.Problem)) {
		return err
	}
	if operation, ok := errors.AsType[*net.OpError](err); ok && operation.Op == "dial" {
		return err
	}
	return &UnknownOutcomeError{err}
}

// promote makes a learner a voter. If it fails because the learner can't vote yet, it also returns the leader's reason.
func (c *AdminClient) promote(
	ctx context.Context, nameOrID string,
) (membership *admin.Membership, notReadyReason string, err error) {
	membership, err = c.apply(ctx, func(status *admin.Status) (admin.Change, error) {
		member, err := findMember(status, nameOrID)
		if err != nil {
			return admin.Change{}, err
		}
		if member.Role == "Learner" && !member.Promotable {
			notReadyReason = member.NotPromotableReason
			return admin.Change{}, &MemberError{text: fmt.Sprintf("%s can't vote yet: %s", member.Name, notReadyReason)}
		}
		return admin.Change{Kind: admin.Promote, Member: admin.NewMember{MemberID: member.MemberID}}, nil
	})
	return membership, notReadyReason, err
}

// promoteWhenReady retries promote until the learner has caught up, or ctx ends.
func (c *AdminClient) promoteWhenReady(ctx context.Context, nameOrID string) (*admin.Membership, error) {
	for {
		membership, notReadyReason, err := c.promote(ctx, nameOrID)
		if notReadyReason == "" {
			return membership, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(pollInterval):
		}
	}
}

// memberOptions holds the name or ID of one member.
type memberOptions struct{ member string }

func promoteCommand(c *AdminClient) *cobra.Command {
	var opts memberOptions
	return &cobra.Command{
		Use:     "promote {NAME | ID}",
		Short:   "Promote a caught-up learner to voter",
		Example: "  conclave members promote cfg-3",
		Args:    command.ExactArgs(1, "the name or the ID of one member"),
		RunE:    runE(c, runPromote, &opts, &opts.member),
	}
}

func runPromote(ctx context.Context, c *AdminClient, opts *memberOptions) error {
	membership, _, err := c.promote(ctx, opts.member)
	if err != nil {
		return err
	}
	return c.showChange(membership, opts.member+" votes")
}

func removeCommand(c *AdminClient) *cobra.Command {
	var yes bool
	var opts memberOptions
	remove := runE(c, runRemove, &opts, &opts.member)
	cmd := &cobra.Command{
		Use:     "remove {NAME | ID} --yes",
		Aliases: []string{"delete"},
		Short:   "Remove a member permanently; its node stops serving",
		Example: "  conclave members remove cfg-3 --yes",
		Args:    command.ExactArgs(1, "the name or the ID of one member"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !yes {
				return fmt.Errorf("removing %s is permanent: repeat with --yes to confirm", args[0])
			}
			return remove(cmd, args)
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm the removal")
	return cmd
}

func runRemove(ctx context.Context, c *AdminClient, opts *memberOptions) error {
	nameOrID := opts.member
	membership, err := c.apply(ctx, func(status *admin.Status) (admin.Change, error) {
		member, err := findMember(status, nameOrID)
		if err == nil {
			nameOrID = member.MemberID // Retry by ID, because another member may take the name meanwhile.
		}
		return admin.Change{Kind: admin.Remove, Member: admin.NewMember{MemberID: member.MemberID}}, err
	})
	if err != nil {
		return err
	}
	return c.showChange(membership, "removed "+opts.member)
}

func transferCommand(c *AdminClient) *cobra.Command {
	var opts memberOptions
	return &cobra.Command{
		Use:     "transfer [NAME | ID]",
		Short:   "Transfer leadership to the named voter, or to the most up-to-date one",
		Example: "  conclave members transfer cfg-1",
		Args:    cobra.MaximumNArgs(1),
		RunE:    runE(c, runTransfer, &opts, &opts.member),
	}
}

func runTransfer(ctx context.Context, c *AdminClient, opts *memberOptions) error {
	client, status, err := c.leader(ctx)
	if err != nil {
		return err
	}
	target := ""
	if c.NArg() == 1 {
		member, err := findMember(status, opts.member)
		if err != nil {
			return err
		}
		target = member.MemberID
	}
	transfer, err := client.TransferLeadership(ctx, target)
	if err != nil {
		return markUnknownOutcome(err)
	}
	if c.Output != command.OutputText {
		return c.Encode(transfer)
	}
	leader := transfer.Leader
	if leader == "" {
		leader = "not known yet"
	}
	_, err = fmt.Fprintf(c.Stdout, "%s made way; the leader is %s\n", status.Name, leader)
	return err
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
			found = append(found, m)
			ids = append(ids, m.MemberID)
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
