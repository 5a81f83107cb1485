package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/ops/adminerror"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// ChangeMembership implements opsapi.Admin. Only the leader accepts it. It refuses a removal that would lose the
// quorum, and a new member that is too old for the store's feature level.
func (o operations) ChangeMembership(ctx context.Context, request admin.Change) (admin.Membership, error) {
	change, err := parseChange(request)
	if err != nil {
		return admin.Membership{}, err
	}
	running, err := o.requireLeader()
	if err != nil {
		return admin.Membership{}, err
	}
	if change.Kind == raft.Remove {
		err = checkQuorumAfterRemoval(ctx, running, change.Member.ID, o.options.ElectionTimeoutMax)
	} else {
		err = o.settings.CheckNewMember(ctx, change)
	}
	if err != nil {
		return admin.Membership{}, err
	}
	if err := running.ChangeMembership(ctx, change); err != nil {
		return admin.Membership{}, o.replicaProblem(err)
	}
	at := running.Membership()
	result := admin.Membership{Index: uint64(at.Index), Members: []admin.Member{}}
	for _, m := range at.Membership.Members {
		result.Members = append(result.Members, adminMember(&at.Membership, m))
	}
	slices.SortFunc(result.Members, byName)
	return result, nil
}

// parseChange validates a requested membership change and converts it to a raft.Change.
func parseChange(request admin.Change) (raft.Change, error) {
	id, err := raft.ParseMemberID(request.Member.MemberID)
	if err != nil {
		return raft.Change{}, adminerror.InvalidChange("%v", err)
	}
	change := raft.Change{Member: raft.Member{ID: id}, If: raft.Index(request.IfIndex)}
	switch request.Kind {
	case admin.AddLearner:
		change.Kind = raft.AddLearner
		change.Member.Name, change.Member.Address = request.Member.Name, request.Member.Address
		if !isName(request.Member.Name) {
			return raft.Change{}, adminerror.InvalidChange("name: %q is invalid; use up to 63 lower-case letters, digits and inner hyphens",
				request.Member.Name)
		}
		if !isPeerAddress(request.Member.Address) {
			return raft.Change{}, adminerror.InvalidChange("address: %.300q is not host:port", request.Member.Address)
		}
	case admin.Promote:
		change.Kind = raft.Promote
	case admin.Remove:
		change.Kind = raft.Remove
	default:
		return raft.Change{}, adminerror.InvalidChange("unknown membership change %q", request.Kind)
	}
	return change, nil
}

// checkQuorumAfterRemoval returns an error if too few of the remaining voters are reachable to commit a voter's
// removal. The cluster would be stuck in joint consensus, which also blocks every later change that might help.
func checkQuorumAfterRemoval(
	ctx context.Context, running *replica.Replica, leaving raft.MemberID, timeout time.Duration,
) error {
	core, err := running.Status(ctx)
	if err != nil || !core.Membership.IsVoter(leaving) {
		return nil // The Raft core still validates the change.
	}
	staying, responded := 0, 0
	for _, id := range core.Membership.Voters {
		if id == leaving {
			continue
		}
		staying++
		if id == core.ID || respondedWithin(&core, id, timeout) {
			responded++
		}
	}
	// If no voter stays, Raft refuses the change itself, with a more specific reason.
	if staying == 0 || responded > staying/2 {
		return nil
	}
	return &admin.Problem{
		Status: http.StatusConflict, Code: "would_lose_quorum", Title: "The change would lose the quorum",
		Detail: fmt.Sprintf("of the %d remaining voters, %d are reachable; restore or remove an unreachable voter first",
			staying, responded),
	}
}

// respondedWithin reports whether a follower has responded to the leader within timeout. It returns false if the
// follower has acknowledged nothing in this term, because ContactTicks then may count only from the election.
func respondedWithin(core *raft.Status, id raft.MemberID, timeout time.Duration) bool {
	for _, f := range core.Followers {
		if f.ID == id {
			return f.Match > 0 && time.Duration(f.ContactTicks)*replicator.Tick < timeout
		}
	}
	return false
}

// TransferLeadership implements opsapi.Admin. target is a member's name or ID, or empty to let Raft choose. The
// result is empty if this node has stepped down, but hasn't learned the new leader in time.
func (o operations) TransferLeadership(ctx context.Context, target string) (admin.Transfer, error) {
	running, err := o.requireLeader()
	if err != nil {
		return admin.Transfer{}, err
	}
	to := raft.NoMember
	if target != "" {
		if to, err = findMember(running, target); err != nil {
			return admin.Transfer{}, err
		}
	}
	if to == o.self.ID {
		p := adminerror.Rejection(raft.ReasonInvalid)
		p.Detail = o.self.Name + " is already the leader; name another voter, or none"
		return admin.Transfer{}, p
	}
	if err := running.TransferLeadership(ctx, to); err != nil {
		return admin.Transfer{}, o.replicaProblem(err)
	}
	// This node has stepped down. Wait up to a second to learn which member wins the new term.
	for range 100 {
		if leader := running.Leader(); leader != raft.NoMember && leader != o.self.ID {
			name, id := o.leaderName(running)
			return admin.Transfer{Leader: name, LeaderID: id}, nil
		}
		select {
		case <-ctx.Done():
			return admin.Transfer{}, nil
		case <-time.After(replicator.Tick):
		}
	}
	return admin.Transfer{}, nil
}

// findMember returns the ID of the member whose name or ID is target. If two members share a name, as during a
// replacement, it prefers the voter.
func findMember(running *replica.Replica, target string) (raft.MemberID, error) {
	at := running.Membership()
	found := raft.NoMember
	for _, m := range at.Membership.Members {
		if m.ID.String() == target {
			return m.ID, nil
		}
		if m.Name == target && (found == raft.NoMember || at.Membership.IsVoter(m.ID)) {
			found = m.ID
		}
	}
	if found == raft.NoMember {
		return found, &admin.Problem{
			Status: http.StatusConflict, Code: "not_member", Title: "No such member",
			Detail: fmt.Sprintf("no member has the name or ID %.300q; see conclave members list", target),
		}
	}
	return found, nil
}

// TakeSnapshot implements opsapi.Admin.
func (o operations) TakeSnapshot(ctx context.Context) (admin.Snapshot, error) {
	running := o.replicator.Replica.Load()
	if running == nil {
		return admin.Snapshot{}, errNoClusterYet()
	}
	index, err := running.TakeSnapshot(ctx)
	if err != nil {
		return admin.Snapshot{}, o.replicaProblem(err)
	}
	return admin.Snapshot{Index: uint64(index)}, nil
}

// Verify implements opsapi.Admin. It checks the log and the newest snapshot on disk for corruption.
func (o operations) Verify(ctx context.Context) (admin.Verification, error) {
	if !o.verifying.TryLock() {
		return admin.Verification{}, &admin.Problem{
			Status: http.StatusConflict, Code: "busy", Title: "A verification is already running",
			Detail: "retry when it has finished", Retryable: true,
		}
	}
	defer o.verifying.Unlock()
	begun := time.Now()
	v, err := o.log.Verify(ctx)
	switch {
	case errors.Is(err, badgerlog.ErrDamaged):
		return admin.Verification{}, &admin.Problem{
			Status: http.StatusConflict, Code: "damaged", Title: "The data on this node's disk is damaged",
			Detail: fmt.Sprintf("%v; remove this member, empty its data directory and add it again", err),
		}
	case ctx.Err() != nil:
		return admin.Verification{}, &admin.Problem{
			Status: http.StatusGatewayTimeout, Code: "too_slow", Title: "The verification timed out",
			Detail: "no damage was found so far; take a snapshot to shorten the log, or retry when the disk is less busy", Retryable: true,
		}
	case err != nil:
		return admin.Verification{}, o.replicaProblem(err)
	}
	return admin.Verification{
		FirstIndex:    uint64(v.First),
		LastIndex:     uint64(v.Last),
		Entries:       uint64(v.Last + 1 - v.First),
		LogBytes:      v.Bytes,
		SnapshotIndex: uint64(v.SnapshotIndex),
		SnapshotBytes: v.SnapshotBytes,
		StateHashes:   o.hashes.forStatus(o.state.View()),
		TookMillis:    time.Since(begun).Milliseconds(),
	}, nil
}

// requireLeader returns the replica if this node is the leader. Otherwise its error names the leader, if one is
// known.
func (o operations) requireLeader() (*replica.Replica, error) {
	running := o.replicator.Replica.Load()
	if running == nil {
		return nil, errNoClusterYet()
	}
	if running.Leader() != o.self.ID {
		return nil, o.notLeader(running)
	}
	return running, nil
}

// leaderName returns the name and the ID of the leader, both empty when none is
// known.
func (o operations) leaderName(running *replica.Replica) (name, id string) {
	leader := running.Leader()
	if leader == raft.NoMember {
		return "", ""
	}
	at := running.Membership()
	member, _ := at.Membership.Member(leader)
	return member.Name, leader.String()
}

// ChangeStore implements opsapi.Admin. One request does one of three things: it unblocks the readers after a
// restore, sets the minimum access mode, or changes the store's settings.
func (o operations) ChangeStore(ctx context.Context, change admin.StoreChange) (admin.Store, error) {
	if change.ReleaseReaders {
		err := o.releaseReaders(ctx, change)
		return *o.settings.Status(), err
	}
	if change.AccessMode != "" {
		err := o.accessMode.Change(ctx, change)
		return *o.settings.Status(), err
	}
	return o.settings.Change(ctx, change)
}
