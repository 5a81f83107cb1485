package node

import (
	"cmp"
	"context"
	"fmt"
	mathrand "math/rand/v2"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/node/discovery"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// runReplica finds or forms the cluster, then runs the replica.
func (n *node) runReplica(ctx context.Context) error {
	state, err := n.firstLogState(ctx)
	if err != nil {
		return err
	}
	// A faulty member may have an empty log, but it isn't new.
	if state.Last == 0 && !state.Faulty {
		first, err := n.findCluster(ctx)
		if err != nil {
			return err
		}
		if first == nil {
			n.options.Logger.Warn("the cluster exists without this member; waiting to be added", "member", n.self.ID.String())
		} else if state, err = n.begin(*first, state.HardState); err != nil {
			return err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	storage := guardedLog{Log: n.log, logger: n.options.Logger, deleted: &n.replicator.dataDirDeleted, stopping: ctx.Done()}
	running, err := replica.New(withRaftBudgets(n.options.MemoryLimit, replica.Options{
		LoopOptions: replica.LoopOptions{
			Core: raft.Config{
				ID: n.self.ID, Random: mathrand.New(mathrand.NewPCG(randomNumber(), randomNumber())), Log: n.log,
				Chain:            n.log,
				ElectionTicksMin: int(n.options.ElectionTimeoutMin / tick),
				ElectionTicksMax: int(n.options.ElectionTimeoutMax / tick),
				HeartbeatTicks:   int(n.options.HeartbeatInterval / tick),
			},
			State: state, Boot: n.log.Boot(), SnapshotEntries: n.options.SnapshotEntries, CommandBytes: config.PlainBytes,
		},
		Storage: storage, Sender: n.network.Transport, StateMachine: sharedMachine{n.machine(), &n.backups},
		SaveFork: n.saveFork, TickInterval: tick, Logger: n.options.Logger,
	}))
	if err != nil {
		return err
	}
	for i := range state.Memberships {
		n.sawMembership(&state.Memberships[i].Membership)
	}
	n.purges.purgeForkBackups = n.purgeForkBackups
	n.replicator.replica.Store(running)
	g.Go(func() error { return running.Run(ctx) })
	g.Go(func() error { storage.watchDirectory(ctx); return nil })
	n.startMemberTasks(ctx, g, running)
	return g.Wait()
}

// startMemberTasks starts the background tasks that need a running replica.
func (n *node) startMemberTasks(ctx context.Context, g *errgroup.Group, running *replica.Replica) {
	g.Go(func() error {
		if n.surveyor.bootstrap.present().FirstFeatureLevel != 0 {
			_ = n.settings.awaitSetup(ctx) // A new cluster's first clients read its final settings.
		}
		n.becomeReady(ctx, running)
		n.staleness.Run(ctx)
		return nil
	})
	g.Go(func() error { n.network.CheckAddress(ctx, running); return nil })
	g.Go(func() error { n.watchRemoval(ctx, running); return nil })
	g.Go(func() error { n.expireHold(ctx); return nil })
	g.Go(func() error { n.maintainSettings(ctx); return nil })
	g.Go(func() error { n.rollouts.Run(ctx); return nil })
	g.Go(func() error {
		n.encryption.keepCurrent(ctx, func(failed func(error)) bool { return n.rewrite(ctx, running, n.encryption.refresh, failed) })
		return nil
	})
	g.Go(func() error {
		n.purges.keepPurged(ctx, func(needed func() bool, failed func(error)) bool { return n.rewrite(ctx, running, needed, failed) })
		return nil
	})
	g.Go(func() error { cleanUp(ctx, n.state, n.replicator.leads, n.replicator.proposeOwn); return nil })
}

// newBootstrap returns the bootstrap state that fits the log.
func (n *node) newBootstrap() *bootstrap {
	state := n.log.State()
	if state.Last == 0 && !state.Faulty && n.options.InitialState == InitialNew {
		return newBootstrap(n.self, n.identity.ClusterID)
	}
	var first *raft.Membership
	if state.Base == 0 && len(state.Memberships) > 0 {
		first = &state.Memberships[0].Membership
	}
	return knowing(n.self, n.identity.ClusterID, first)
}

// findCluster returns the first configuration, or nil for a node that is not in
// it and has to wait.
func (n *node) findCluster(ctx context.Context) (*raft.Membership, error) {
	if n.options.InitialState == InitialExisting {
		return nil, nil
	}
	if derived := n.options.clusterID(); derived != n.identity.ClusterID {
		// Nothing has formed, so nothing is lost by starting over.
		return nil, fmt.Errorf("data directory %s was created for cluster %s, but --cluster-name and the initial "+
			"nodes now give cluster %s. No cluster has formed yet: restore the settings of the first start, or empty the directory", n.options.DataDir, n.identity.ClusterID, derived)
	}
	lookups := throttledLog{logger: n.options.Logger}
	peers, err := discover(ctx, &n.options, func(p discovery.Progress) {
		lookups.info("discovery", "looking for the nodes of the cluster", "found", len(p.Found), "want", p.Want, "error", p.Err)
	})
	if err != nil {
		return nil, err
	}
	return n.surveyor.bootstrap.run(ctx, peers, n.network.Transport.Announce, func(p Peer, err error) {
		lookups.info(p.Name, "a node can't be reached yet", "name", p.Name, "address", p.Address, "error", err)
	})
}

// begin writes the first configuration and returns the log's new state. It keeps the
// hard state, because a member may have voted before it had an entry.
func (n *node) begin(first raft.Membership, hard raft.HardState) (raft.State, error) {
	write := &raft.Write{HardState: hard, Entries: []raft.Entry{{Index: 1, Kind: raft.EntryMembership, Membership: &first}}}
	if err := n.log.Save(write); err != nil {
		return raft.State{}, fmt.Errorf("writing the first configuration: %w", err)
	}
	n.options.Logger.Info("the cluster has formed", "cluster", n.identity.ClusterID, "members", len(first.Members))
	return raft.State{
		HardState: hard, Last: 1, Terms: []raft.TermRun{{Term: 0, First: 0}},
		Memberships: []raft.MembershipAt{{Index: 1, Membership: first}},
	}, nil
}

// maintainSettings sets up a new store. Then, until ctx ends, it surveys the
// members, grows fitted sizes and logs settings that don't fit.
func (n *node) maintainSettings(ctx context.Context) {
	n.surveyor.reports.merge(n.replicator.members(), n.surveyor.bootstrap.founders())
	for backoff := (bounded.Backoff{Min: setupPauseMin, Max: setupPauseMax}); n.settings.setUpStore(ctx) != nil; {
		if !backoff.Wait(ctx) {
			return
		}
	}
	close(n.settings.setUp)
	for logged := ""; ; {
		if n.stage() == admin.StateRunning {
			n.floor.storeInitial(ctx)
			n.settings.growStore(ctx)
		}
		if warning := n.settings.Warning(); warning != logged && n.ready.caughtUp.Load() {
			logged = warning
			if warning != "" {
				n.options.Logger.Warn("the store's settings don't fit; lower them or enlarge the members", "reason", warning)
			}
		}
		if !bounded.Sleep(ctx, cmp.Or(n.options.surveyInterval, surveyInterval)) {
			return
		}
	}
}
