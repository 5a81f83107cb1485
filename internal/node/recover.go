package node

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/disk"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// RecoverOptions configures a recovery, which forms a new cluster from one surviving member after a permanent
// loss of quorum. PlanRecovery requires only DataDir. Recover also requires ClusterID, Confirm and
// AcceptDataLoss.
type RecoverOptions struct {
	// DataDir is the data directory of the survivor, which must be stopped.
	DataDir string
	// EncryptionKeyFile is as in Options.
	EncryptionKeyFile string
	// ClusterID is the new cluster's ID, 32 hexadecimal digits.
	ClusterID string
	// Address is the host:port at which peers reach the survivor. Default: the address in its log.
	Address string
	// Confirm must repeat DataDir.
	Confirm string
	// AcceptDataLoss confirms that writes that the survivor lacks will be lost.
	AcceptDataLoss bool
	// Logger receives log messages. Default slog.Default().
	Logger *slog.Logger
}

// RecoveryPlan describes the data that a recovery would keep, and the members that it would drop.
type RecoveryPlan struct {
	Name, MemberID, ClusterID string
	// LastIndex and LastTerm identify the last entry of the survivor's log. CommitIndex is the last index that
	// the survivor knows to be committed.
	LastIndex, LastTerm, CommitIndex uint64
	// MissingIndex and MissingTerm identify the last entry that the survivor acknowledged but its disk has lost.
	// They are 0 if no entry is lost.
	MissingIndex, MissingTerm uint64
	// Parked is set if the survivor was quarantined because its state differed from the other members'. Its data
	// may be wrong.
	Parked bool
	// Self is the survivor, as listed in the last membership of its log.
	Self raft.Member
	// Gone lists the other members of that membership.
	Gone []raft.Member
	// Done is set if the directory already belongs to the new cluster.
	Done bool
}

// PlanRecovery returns the plan for a recovery from a stopped member. It opens the data directory as a node's
// start would.
func PlanRecovery(o RecoverOptions) (plan RecoveryPlan, err error) {
	if o.DataDir == "" {
		return plan, errors.New("data-dir: is required")
	}
	keys, err := disk.ReadKeys(o.EncryptionKeyFile)
	if err != nil {
		return plan, err
	}
	log, err := disk.OpenWithKeys(o.DataDir, badgerlog.Options{Logger: o.logger(), Keys: keys, ForRecovery: true})
	if err != nil {
		if errors.Is(err, badgerlog.ErrDamaged) {
			err = fmt.Errorf("%w; recover another member, or restore a backup", err)
		}
		return plan, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	identity := log.Identity()
	state := log.State()
	plan = RecoveryPlan{
		Name:        identity.Name,
		MemberID:    identity.Member.String(),
		ClusterID:   identity.ClusterID,
		LastIndex:   uint64(state.Last),
		CommitIndex: uint64(max(state.HardState.Commit, state.Snapshot.Index)),
		Self:        raft.Member{ID: identity.Member, Name: identity.Name},
		Done:        identity.ClusterID == o.ClusterID,
	}
	if state.Last == 0 || len(state.Memberships) == 0 {
		return plan, fmt.Errorf("data directory %s holds no log: there is nothing to recover from; "+
			"recover another member, or restore a backup", o.DataDir)
	}
	plan.LastTerm = uint64(state.Terms[len(state.Terms)-1].Term)
	plan.Parked = state.HardState.Parked
	if state.Faulty {
		plan.MissingIndex = uint64(state.Watermark.Index)
		plan.MissingTerm = uint64(state.Watermark.Term)
	}
	for _, m := range state.Memberships[len(state.Memberships)-1].Membership.Members {
		if m.ID == identity.Member {
			plan.Self = m
		} else {
			plan.Gone = append(plan.Gone, m)
		}
	}
	return plan, nil
}

// Recover makes the survivor the only member of a new cluster, with a new member ID and all entries of its log.
// Members of the old cluster can no longer connect to it. Recover does nothing if the directory already belongs
// to the new cluster.
func Recover(ctx context.Context, o RecoverOptions) error {
	if err := o.validate(); err != nil {
		return err
	}
	identity, err := badgerlog.ReadIdentity(o.DataDir)
	hasIdentity := err == nil
	if hasIdentity && identity.ClusterID == o.ClusterID {
		return nil
	}
	self, err := o.newMember(hasIdentity)
	if err != nil {
		return err
	}
	warnOfWildcard(o.logger(), self.Name, self.Address)
	// This command moves the store's revision far ahead, so that no lost revision is issued again.
	command := config.Recover{TimeMicros: uint64(time.Now().UnixMicro())}
	data, err := command.Encode()
	if err != nil {
		return err
	}
	keys, err := disk.ReadKeys(o.EncryptionKeyFile)
	if err != nil {
		return err
	}
	to := badgerlog.Identity{Member: self.ID, ClusterID: o.ClusterID, Name: self.Name}
	// finalEntries returns the entries to append to the survivor's log.
	finalEntries := func(state raft.State, term raft.Term) []raft.Entry {
		alone := raft.NewMembership(self)
		return []raft.Entry{
			{Index: state.Last + 1, Term: term, Kind: raft.EntryMembership, Membership: &alone},
			{Index: state.Last + 2, Term: term, Kind: raft.EntryCommand, Data: data},
		}
	}
	err = badgerlog.Recover(ctx, o.DataDir, to, badgerlog.Options{Logger: o.logger(), Keys: keys}, finalEntries)
	if err != nil {
		return err
	}
	o.logger().Warn("the member was recovered as the only one of a new cluster", "dir", o.DataDir, "cluster", o.ClusterID)
	return nil
}

// newMember returns the survivor as a member of the new cluster, with a new ID and its old name. hasIdentity
// says whether the directory's identity is readable.
func (o *RecoverOptions) newMember(hasIdentity bool) (self raft.Member, err error) {
	self = raft.Member{ID: badgerlog.NewMemberID(), Address: o.Address}
	if !hasIdentity {
		// If an interrupted recovery has removed the old identity, Recovering still knows the name.
		self.Name, err = badgerlog.Recovering(o.DataDir)
		return self, err
	}
	plan, err := PlanRecovery(*o)
	if err != nil {
		return self, err
	}
	self.Name = plan.Name
	if self.Address == "" {
		self.Address = plan.Self.Address
	}
	if self.Address == "" {
		return self, errors.New("address: is required, because the log's membership doesn't include this member")
	}
	return self, nil
}

// validate returns an error for each option that Recover needs and that is missing or invalid.
func (o *RecoverOptions) validate() error {
	var errs []error
	if o.DataDir == "" {
		errs = append(errs, errors.New("data-dir: is required"))
	}
	if !isClusterID(o.ClusterID) {
		errs = append(errs, fmt.Errorf("cluster-id: %q is not 32 hexadecimal digits", o.ClusterID))
	}
	if o.Address != "" && !isPeerAddress(o.Address) {
		errs = append(errs, fmt.Errorf("address: %q is not host:port", o.Address))
	}
	if o.Confirm == "" || filepath.Clean(o.Confirm) != filepath.Clean(o.DataDir) {
		errs = append(errs, fmt.Errorf("confirm: repeat the data directory, %s", o.DataDir))
	}
	if !o.AcceptDataLoss {
		errs = append(errs, errors.New("accept-data-loss: is required, because writes that this member lacks will be lost"))
	}
	return errors.Join(errs...)
}

func (o *RecoverOptions) logger() *slog.Logger {
	if o.Logger == nil {
		return slog.Default()
	}
	return o.Logger
}

// NewClusterID returns a random cluster ID.
func NewClusterID() string {
	var b [16]byte
	rand.Read(b[:]) // crypto/rand.Read never returns an error.
	return hex.EncodeToString(b[:])
}
