package gate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A rollout moves a channel's readers to a new release. If the channel's policy lists approvers
// (Channel.Guarded), the rollout waits until one of them approves it. This file ensures that the approver is a
// second person, and that a writer can't simply remove the approvers.
//
// Approval is part of the channel's record, so it needs no second store of changes. The member that receives the
// request authorizes the approver, and Apply compares the channel's revision. Authors come from the candidate, so
// pruning can't hide them.

// WithApproval returns a copy of a channel with the caller's approval, or an error that says why the caller
// can't approve. It writes nothing: pass the copy to SetChannel.
func (c *Call) WithApproval(view *config.View, namespace string, channel *config.Channel) (*config.Channel, error) {
	switch r := &channel.Rollout; {
	case r.ApprovedBy != "":
		return nil, fmt.Errorf("%w: %s has already approved release %s", rollout.ErrState, r.ApprovedBy, r.Release.Name)
	case !channel.AwaitsApproval():
		return nil, fmt.Errorf("%w: it has no approvers, so its rollouts need no approval", rollout.ErrState)
	}
	reviewed := rollout.WithCandidateLayers(view, namespace, channel)
	if err := c.checkApprover(namespace, reviewed); err != nil {
		return nil, err
	}
	if reviewed != channel && !c.mayReadAll(namespace, reviewed.Policy.Layers...) {
		return nil, problem.Forbidden.Because("release %s adds a layer that %s may not read, so another approver must approve it",
			channel.Rollout.Release.Name, c.author())
	}
	// An approver must not have contributed to the rollout. involvement is a phrase such as "changed app/pool".
	involvement, err := rollout.Involvement(view, namespace, channel, c.author())
	if err != nil {
		return nil, err
	}
	if involvement != "" {
		return nil, problem.Forbidden.Because("%s %s, so another approver must approve it", c.author(), involvement)
	}
	return rollout.Approve(channel, c.author()), nil
}

// checkApprover returns an error unless the caller is one of a channel's approvers, and RequireNamedAuthors
// passes.
func (c *Call) checkApprover(namespace string, channel *config.Channel) error {
	if err := c.RequireNamedAuthors(namespace, channel); err != nil {
		return err
	}
	if !c.policy.Matches(channel.Policy.Approvers, c.caller) {
		return problem.Forbidden.Because("%s is not an approver of channel %s; ask %s",
			c.caller.Name, channel.Name, strings.Join(channel.Policy.Approvers, " or "))
	}
	return nil
}

// RequireNamedAuthors returns an error if a channel has approvers, but its keys can be written without
// credentials. One person could then make a change anonymously, and approve it under their name.
func (c *Call) RequireNamedAuthors(namespace string, channel *config.Channel) error {
	if !channel.Guarded() {
		return nil
	}
	// The access modes open and report serve a write even if no rule allows it.
	if mode := c.policy.Mode(namespace); mode != access.Enforced {
		return problem.ChannelState.Because("approval needs the mode enforced, but namespace %s has the mode %s; "+
			"give its callers rules and run conclave access mode %[1]s enforced, or remove the approvers", namespace, mode)
	}
	for _, prefix := range channel.Policy.Prefixes() {
		if err := c.checkNoAnonymousWriter(namespace, prefix); err != nil {
			return err
		}
	}
	return nil
}

// checkNoAnonymousWriter returns an error if a rule lets anonymous callers write or roll back keys under prefix.
func (c *Call) checkNoAnonymousWriter(namespace, prefix string) error {
	// A rule's key overlaps the prefix app/db/ if it lies under it (app/db/url), or is a folder above it (app/
	// or "").
	overlaps := func(key string) bool {
		isFolder := key == "" || strings.HasSuffix(key, "/")
		return strings.HasPrefix(key, prefix) || (isFolder && strings.HasPrefix(prefix, key))
	}
	for _, grant := range c.policy.Grants(access.Anonymous, namespace) {
		mayChange := slices.Contains(grant.May, access.Write) || slices.Contains(grant.May, access.Rollback)
		if mayChange && slices.ContainsFunc(grant.Keys, overlaps) {
			return problem.ChannelState.Because("approval needs named authors, but a rule lets anonymous change keys in %s/%s; remove that rule, or the approvers",
				namespace, prefix)
		}
	}
	return nil
}

// admitApprovalPolicyChange requires the permission to manage access (access.Access) if a change adds approvers,
// or if it deletes a channel with approvers or changes its policy. old is nil for a new channel, and
// change.Channel is nil for a deletion.
func (c *Call) admitApprovalPolicyChange(ctx context.Context, old *config.Channel, change *config.SetChannel) error {
	next := change.Channel
	if !old.Guarded() && !next.Guarded() {
		return nil // Neither version has approvers.
	}
	keepsPolicy := old != nil && next != nil && old.Policy.Equal(&next.Policy)
	// An undo takes back an added layer, and changes nothing else in the policy.
	isUndo := old != nil && next != nil && next.Rollout.State == config.RolloutUndone && next.Stable != old.Stable
	if keepsPolicy || isUndo {
		return nil
	}
	// The stable and the previous release count as approved, and so do their layers. So the operator can finish adding
	// a layer, and begin its revert. An undo could take that layer back too.
	if old != nil && next != nil &&
		rollout.ChangesOnlyToServedLayers(c.gate.store.Current(), change.Namespace, old, next.Policy) {
		return nil
	}
	manageAccess := access.Need{Right: access.Access, Namespace: change.Namespace, Prefix: true}
	if slices.Contains(c.needs, manageAccess) {
		return nil // The call already requires the permission.
	}
	return c.Admit(ctx, slices.Concat(c.needs, []access.Need{manageAccess}))
}

// recheckApproval repeats the approval checks just before a change is proposed, because the access rules may
// have changed since the first check. It checks only changes that add approvers, start a rollout or approve one.
// So a user can withdraw or undo a rollout, or remove the approvers, even while RequireNamedAuthors fails.
func (c *Call) recheckApproval(old *config.Channel, change *config.SetChannel) error {
	next := change.Channel
	if !next.Guarded() {
		return nil
	}
	addsApprovers := !old.Guarded()
	// A new rollout's Start is 0 until the store assigns it.
	startsRollout := next.Rollout.State != config.RolloutNone && next.Rollout.Start == 0
	if addsApprovers || startsRollout {
		return c.RequireNamedAuthors(change.Namespace, next)
	}
	if next.Rollout.ApprovedBy != old.Rollout.ApprovedBy {
		return c.checkApprover(change.Namespace, old)
	}
	return nil
}
