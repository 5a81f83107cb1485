package node

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/member/discovery"
	"github.com/conclave-dev/conclave/internal/node/member/disk"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/ops/capacity"
	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/internal/node/rollout/driver"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// runReplica finds or forms the cluster, then runs the replica.
func (n *node) runReplica(ctx context.Context) error {
	state, err := n.initialLogState(ctx)
	if err != nil {
		return err
	}
	// An empty log (Last is 0) normally means a new member. But a faulty member, which has lost acknowledged
	// entries, may have one too, and must not form a cluster.
	if state.Last == 0 && !state.Faulty {
		state, err = n.formCluster(ctx, state)
		if err != nil {
			return err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	storage := disk.GuardedLog{
		Log:         n.log,
		Logger:      n.options.Logger,
		Deleted:     &n.replicator.DataDirDeleted,
		SavingSince: &n.replicator.SavingSince,
		Stopping:    ctx.Done(),
		StopError:   errStopped,
	}
	running, err := replica.New(n.replicaOptions(state, storage))
	if err != nil {
		return err
	}
	// Record whether this member was ever in the cluster, to distinguish a removal from a wait to be added.
	for i := range state.Memberships {
		n.observeMembership(&state.Memberships[i].Membership)
	}
	n.replicator.Replica.Store(running)
	g.Go(func() error { return running.Run(ctx) })
	g.Go(func() error { storage.WatchDirectory(ctx); return nil })
	n.startMemberTasks(ctx, g, running)
	return g.Wait()
}

// replicaOptions returns the options of a replica that starts from a log's state.
func (n *node) replicaOptions(state raft.State, storage disk.GuardedLog) replica.Options {
	core := raft.Config{
		ID:               n.self.ID,
		Random:           mathrand.New(mathrand.NewPCG(randomNumber(), randomNumber())),
		Log:              n.log,
		Chain:            n.log,
		ElectionTicksMin: int(n.options.ElectionTimeoutMin / replicator.Tick),
		ElectionTicksMax: int(n.options.ElectionTimeoutMax / replicator.Tick),
		HeartbeatTicks:   int(n.options.HeartbeatInterval / replicator.Tick),
	}
	return capacity.WithRaftBudgets(n.options.MemoryLimit, replica.Options{
		LoopOptions: replica.LoopOptions{
			Core:            core,
			State:           state,
			Boot:            n.log.Boot(),
			SnapshotEntries: n.options.SnapshotEntries,
			CommandBytes:    config.PlainBytes,
		},
		Storage:      storage,
		Sender:       n.network.Sender(),
		StateMachine: lockedMachine{machine: n.machine(), backups: &n.backups},
		SaveFork:     n.saveFork,
		TickInterval: replicator.Tick,
		Logger:       n.options.Logger,
	})
}

// startMemberTasks starts the background tasks that need a running replica.
func (n *node) startMemberTasks(ctx context.Context, g *errgroup.Group, running *replica.Replica) {
	g.Go(func() error {
		n.becomeReady(ctx, running)
		n.staleness.Run(ctx)
		return nil
	})
	g.Go(func() error { n.network.CheckAddress(ctx, running); return nil })
	g.Go(func() error { n.watchRemoval(ctx, running); return nil })
	g.Go(func() error { n.expireHold(ctx); return nil })
	g.Go(func() error {
		// Start with the limits that the peers reported while the cluster formed.
		n.poller.Reports.Merge(n.replicator.Members(), n.poller.Bootstrap.InitialReports())
		if n.settings.SetUp(ctx) {
			g.Go(func() error { n.settings.KeepRaised(ctx); return nil })
			n.maintainSettings(ctx)
		}
		return nil
	})
	g.Go(func() error { n.rollouts.Run(ctx); return nil })
	g.Go(func() error {
		n.encryption.RunRewrites(ctx, func(onError func(error)) bool {
			return n.rewriter.Rewrite(ctx, running, n.encryption.Refresh, onError)
		})
		return nil
	})
	g.Go(func() error {
		n.purger.RunRewrites(ctx, func(needed func() bool, onError func(error)) bool {
			return n.rewriter.Rewrite(ctx, running, needed, onError)
		})
		return nil
	})
	g.Go(func() error {
		replicator.RunCleanup(ctx, n.state, n.replicator.IsLeader, n.replicator.ProposeInternal)
		return nil
	})
}

// newBootstrap returns an active bootstrap if the node may form a new cluster, and a finished one otherwise.
func (n *node) newBootstrap() *cluster.Bootstrap {
	state := n.log.State()
	if state.Last == 0 && !state.Faulty && n.options.InitialState == InitialNew {
		return cluster.NewBootstrap(n.self, n.identity.ClusterID)
	}
	// The first membership is entry 1, so the log has it only until its first compaction.
	var first *raft.Membership
	if state.Base == 0 && len(state.Memberships) > 0 {
		first = &state.Memberships[0].Membership
	}
	return cluster.NewFinishedBootstrap(n.self, n.identity.ClusterID, first)
}

// formCluster finds the cluster, saves its first membership in the empty log, and returns the log's new state.
// The log stays empty if the node must wait to be added.
func (n *node) formCluster(ctx context.Context, empty raft.State) (raft.State, error) {
	first, err := n.findCluster(ctx)
	if err != nil {
		return raft.State{}, err
	}
	if first == nil {
		n.options.Logger.Warn("the cluster exists without this member; waiting to be added", "member", n.self.ID.String())
		return empty, nil
	}
	if n.enforcesByDefault() {
		if err := n.settings.MarkForEnforcement(); err != nil {
			return raft.State{}, err
		}
	}
	return n.saveFirstMembership(*first, empty.HardState)
}

// findCluster runs the bootstrap and returns the first membership. It returns nil if the node must wait to be
// added to an existing cluster.
func (n *node) findCluster(ctx context.Context) (*raft.Membership, error) {
	if n.options.InitialState == InitialExisting {
		return nil, nil
	}
	if derived := n.options.clusterID(); derived != n.identity.ClusterID {
		// Nothing has formed, so nothing is lost by starting over.
		return nil, fmt.Errorf("data directory %s was created for cluster %s, but --cluster-name and the initial "+
			"nodes now give cluster %s. No cluster has formed yet: restore the settings of the first start, or empty the directory",
			n.options.DataDir, n.identity.ClusterID, derived)
	}
	lookups := throttledLog{logger: n.options.Logger}
	peers, err := discoverPeers(ctx, &n.options, func(p discovery.Progress) {
		lookups.info("discovery", "looking for the nodes of the cluster", "found",
			len(p.Found), "want", p.Want, "error", p.Err)
	})
	if err != nil {
		return nil, err
	}
	return n.poller.Bootstrap.Run(ctx, peers, n.network.Transport.Announce, func(p cluster.Peer, err error) {
		lookups.info(p.Name, "a node can't be reached yet", "name", p.Name, "address", p.Address, "error", err)
	})
}

// saveFirstMembership writes the first membership as entry 1 and returns the log's new state. It keeps the hard
// state, because a member may have voted before it had an entry.
//
// All initial members write the same bytes, and later members get the entry by ordinary replication. Storing the
// membership in a snapshot at index 0 instead would be a special case for all code that reads a log. The entry has term
// 0, so no code may treat term 0 as "unknown".
func (n *node) saveFirstMembership(first raft.Membership, hard raft.HardState) (raft.State, error) {
	write := &raft.Write{
		HardState: hard,
		Entries:   []raft.Entry{{Index: 1, Kind: raft.EntryMembership, Membership: &first}},
	}
	if err := n.log.Save(write); err != nil {
		return raft.State{}, fmt.Errorf("writing the first configuration: %w", err)
	}
	n.options.Logger.Info("the cluster has formed", "cluster", n.identity.ClusterID, "members", len(first.Members))
	return raft.State{
		HardState: hard, Last: 1, Terms: []raft.TermRun{{Term: 0, First: 0}},
		Memberships: []raft.MembershipAt{{Index: 1, Membership: first}},
	}, nil
}

// maintainSettings periodically polls the members, grows an auto-sized store, and warns of settings that exceed the
// smallest member. It returns when ctx ends.
func (n *node) maintainSettings(ctx context.Context) {
	var loggedWarning string
	warnIfOpen := sync.OnceFunc(n.accessMode.WarnIfOpen)
	for {
		// Until the node serves reads, its state may lack the access rules.
		if n.ready.servesLocalReads.Load() {
			warnIfOpen()
		}
		if n.lifecycleState() == admin.StateRunning {
			n.accessMode.StoreInitial(ctx)
			n.settings.GrowStore(ctx)
		}
		if warning := n.settings.Warning(); warning != loggedWarning && n.ready.servesLocalReads.Load() {
			loggedWarning = warning
			if warning != "" {
				n.options.Logger.Warn("the store's settings don't fit; lower them or enlarge the members", "reason", warning)
			}
		}
		if !bounded.Sleep(ctx, cmp.Or(n.options.statusPollInterval, cluster.PollInterval)) {
			return
		}
	}
}

// discoverPeers returns the initial peers, from the options or else from DNS.
func discoverPeers(ctx context.Context, o *Options, progress func(discovery.Progress)) ([]cluster.Peer, error) {
	if len(o.InitialPeers) > 0 {
		return o.InitialPeers, nil
	}
	resolver, err := discovery.New(discovery.Options{
		Service: o.DiscoveryService, Name: o.Name, RetryMin: 100 * time.Millisecond,
		RetryMax: time.Second, Progress: progress,
	})
	if err != nil {
		return nil, err
	}
	found, err := resolver.Await(ctx, o.InitialMembers)
	if err != nil {
		return nil, err
	}
	peers := make([]cluster.Peer, len(found))
	for i, p := range found {
		peers[i] = cluster.Peer{Name: p.Name, Address: p.Address}
	}
	return peers, nil
}

// handleExchange implements transport.Options.Exchange. It replies to polls, and passes all other requests to
// the rollout driver.
func (n *node) handleExchange(ctx context.Context, from raft.MemberID, request []byte) []byte {
	if !bytes.HasPrefix(request, []byte{byte(driver.CallSurvey)}) {
		return n.rollouts.Answer(ctx, from, request)
	}
	frame := n.poller.OwnFrame()
	reply := bytes.NewBuffer([]byte{driver.ReplyOK})
	if err := wire.NewWriter(reply).WriteBootstrap(&frame); err != nil {
		return append([]byte{driver.ReplyFailed}, err.Error()...)
	}
	return reply.Bytes()
}
