package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/member/disk"
	"github.com/conclave-dev/conclave/internal/node/member/peers"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/ops/capacity"
	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/internal/node/ops/settings"
	"github.com/conclave-dev/conclave/internal/node/rollout/driver"
	"github.com/conclave-dev/conclave/internal/node/serving/clientport"
	"github.com/conclave-dev/conclave/internal/node/serving/forward"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
)

// errStopped is the cause of a context that ends because of a requested stop.
var errStopped = errors.New("the node was told to stop")

// Addresses has the host:port of each port. It is empty for a closed port.
type Addresses = clientport.Addresses

// node is one running node. Run sets its fields before it starts any goroutine.
type node struct {
	options  Options
	identity badgerlog.Identity
	self     raft.Member
	log      *badgerlog.Log
	// state is the replicated state machine. store reads it, and writes to it through the Raft log.
	state  *config.State
	store  *config.Store
	hashes stateHashes
	// encryption is idle without a key file.
	encryption disk.Encryption
	purger     *disk.Purger
	rewriter   disk.Rewriter

	ports      *clientport.Ports
	replicator *replicator.Replicator
	network    *peers.Network
	poller     *cluster.Poller
	settings   *settings.Manager
	accessMode *settings.AccessMode
	rollouts   *driver.Driver
	memory     *capacity.Budget
	metrics    *metrics
	staleness  *staleness.Monitor
	forwarder  *forward.Client

	// ready decides whether clients should be sent here.
	ready   readiness
	removal removalState
	// verifying is held while an admin request verifies the files on disk.
	verifying sync.Mutex
	backups   backupState
	// restore is nil unless the node started empty as the restore member.
	restore *pendingRestore
	// hold blocks readers after a restore from a backup.
	hold readerHold
	// unknownPeers lists the nodes of other clusters with the same ID.
	unknownPeers *cluster.UnknownPeers
	// stoppingDuplicate runs stopDuplicate once.
	stoppingDuplicate sync.Once
	// failure receives the first error that is passed to reportFatal.
	failure chan error
}

// Run runs a node until ctx ends, then drains and stops it. started, unless nil,
// is called once all ports listen. Run returns nil after a requested stop.
func Run(ctx context.Context, o Options, started func(Addresses)) error {
	if err := errors.Join(o.Validate(), o.validateRestore()); err != nil {
		return fmt.Errorf("options: %w", err)
	}
	n := &node{options: o.withDefaults(), state: config.NewStateUpTo(o.maxLevel()), failure: make(chan error, 1)}
	// Check the options and the machine first: formatting binds the data directory to this name and cluster.
	if err := n.prepare(); err != nil {
		return err
	}
	defer n.ports.Close()
	if err := n.options.recoverAtStart(ctx); err != nil {
		return err
	}
	if _, err := badgerlog.ReadIdentity(o.DataDir); errors.Is(err, badgerlog.ErrNotFormatted) {
		if err := n.checkFormation(ctx); err != nil {
			return err
		}
	}
	if err := n.openDataDir(); err != nil {
		return err
	}
	if err := n.checkLog(ctx); err != nil {
		return errors.Join(err, n.log.Close())
	}
	n.restore = n.newPendingRestore()
	n.logStartupProblems()
	if stats, err := n.log.Stats(); err == nil && n.options.canUseHugePages(stats.SnapshotsBytes) {
		if err := capacity.PreferHugePages(stats.SnapshotsBytes); err != nil {
			n.options.Logger.Info("huge pages unavailable; startup is slower", "error", err)
		}
	}
	if started != nil {
		started(n.ports.Addresses())
	}
	runErr := n.run(ctx)
	return errors.Join(runErr, n.log.Close())
}

// prepare builds the parts that need no data, and opens the ports.
func (n *node) prepare() (err error) {
	o := &n.options
	n.encryption.File = o.EncryptionKeyFile
	n.encryption.Logger = o.Logger
	if n.encryption.Keys, err = disk.ReadKeys(o.EncryptionKeyFile); err != nil {
		return err
	}
	if n.ports, err = clientport.New(o.portOptions()); err != nil {
		return err
	}
	n.ports.Connections.MemoryIsShort = o.MemoryGuard.Pressure
	n.hashes.init(o)
	if o.onState != nil {
		o.onState(n.state)
	}
	n.metrics = newMetrics(n)
	n.unknownPeers = cluster.NewUnknownPeers(o.Logger)
	n.replicator = &replicator.Replicator{Self: &n.self}
	n.memory = &capacity.Budget{
		LimitBytes: o.MemoryLimit,
		Guard:      o.MemoryGuard,
		Volume:     o.volume,
		Logger:     o.Logger,
		State:      n.state,
		Ports:      n.ports,
	}
	n.network = &peers.Network{
		Self:        &n.self,
		Replica:     &n.replicator.Replica,
		DataDir:     o.DataDir,
		MemoryLimit: o.MemoryLimit,
		Logger:      o.Logger,
	}
	n.network.Health = n.health
	n.staleness = staleness.NewMonitor(monitoredMember{n}, staleness.Threshold(o.ElectionTimeoutMax), o.Logger)
	n.forwarder = n.newForwarder()
	n.purger = &disk.Purger{State: n.state, Logger: o.Logger}
	n.rewriter.Replicator = n.replicator
	n.poller = &cluster.Poller{
		MaxLevel:      o.maxLevel(),
		Version:       o.Version,
		Limits:        o.limits,
		Volume:        n.usableVolume,
		Logger:        o.Logger,
		Self:          &n.self,
		Replicator:    n.replicator,
		Network:       n.network,
		PurgeProgress: n.purger.Report,
		Staleness:     n.reportedStaleness,
		ForkBackups:   n.forkBackupPaths,
	}
	n.settings = settings.NewManager(o.Name, o.DataDir, n.state, n.poller, o.Logger)
	n.store, err = config.NewStore(n.state, n.replicator, config.StoreOptions{
		MaxWatches:       n.ports.MaxWatches(),
		Ready:            n.checkServable,
		Parked:           n.replicator.CheckParked,
		Memory:           n.memory.StoreOptions(),
		BeforeFirstWrite: n.settings.AwaitSetup,
	})
	if err != nil {
		return err
	}
	n.settings.Store = n.store
	n.rollouts = n.newRolloutDriver()
	n.accessMode = &settings.AccessMode{
		Initial:    o.InitialAccessMode,
		Logger:     o.Logger,
		State:      n.state,
		Store:      n.store,
		Replicator: n.replicator,
		Settings:   n.settings,
		Ports:      n.ports,
	}
	ops, err := n.newOperationsAPI() // It refuses a bad token file, which Open would only log.
	if err != nil {
		return err
	}
	return n.ports.Open(n.clientAPIOptions(), ops, operations{n}.Ready)
}

// openDataDir loads the node's identity and opens its log. It formats an empty directory.
func (n *node) openDataDir() (err error) {
	if n.identity, err = n.options.loadIdentity(); err != nil {
		return wrapCorruption(err)
	}
	n.self = raft.Member{ID: n.identity.Member, Name: n.identity.Name, Address: n.options.ownAddress()}
	n.log, err = disk.OpenWithKeys(n.options.DataDir, badgerlog.Options{
		Logger:    n.options.Logger,
		ClusterID: n.identity.ClusterID,
		StartTime: time.Now(),
		OnFailure: n.reportFatal,
		OnSave:    n.metrics.observeSave,
		LowMemory: true,
		Keys:      n.encryption.Keys,
	})
	if err != nil {
		return wrapCorruption(err)
	}
	n.encryption.Log = n.log
	n.purger.Log = n.log
	n.rewriter.Log = n.log
	n.encryption.Refresh()
	return nil
}

// checkLog returns an error if the node may not start with the log that it has opened.
func (n *node) checkLog(ctx context.Context) error {
	if err := n.checkNotDuplicate(); err != nil || !n.startedEmpty() {
		return err
	}
	// An earlier start, with other settings, may have formatted the directory without forming a cluster.
	return n.checkFormation(ctx)
}

// run starts the node's goroutines and waits for them to end.
func (n *node) run(ctx context.Context) error {
	if err := n.startTransport(ctx); err != nil {
		return err
	}
	defer n.network.Transport.Close()
	flushAudit := n.ports.StartAudit(ctx)
	defer flushAudit()

	// The ports use the context serving, which ends one drain period after ctx. Everything that their last
	// requests need uses the context alive, which ends after Serve has returned.
	g, alive := errgroup.WithContext(context.WithoutCancel(ctx))
	serving, stop := context.WithCancelCause(alive)
	defer stop(errStopped)
	g.Go(func() error {
		err := n.ports.Serve(serving)
		if ctx.Err() != nil && n.options.Linger != nil {
			n.options.Linger()
		}
		return err
	})
	g.Go(func() error { return n.store.Run(alive) })
	g.Go(func() error { return n.runReplica(alive) })
	g.Go(func() error { n.network.Run(alive); return nil })
	g.Go(func() error { n.options.MemoryGuard.Run(alive, n.memory); return nil })
	g.Go(func() error { return n.runIdleHashes(alive) })
	g.Go(func() error { return n.runChecksums(alive) })
	g.Go(func() error { n.encryption.Watch(alive); return nil })
	g.Go(func() error { n.ports.Reload(alive); return nil })
	g.Go(func() error { n.notifyReady(serving); return nil })
	g.Go(func() error { return n.awaitFatal(alive) })
	// When a stop is requested, drain and then end Serve. Serve returns errStopped, which ends alive.
	g.Go(func() error {
		select {
		case <-ctx.Done():
			n.drain(serving)
			stop(errStopped)
		case <-serving.Done():
		}
		return nil
	})
	if err := g.Wait(); err != nil && !errors.Is(err, errStopped) {
		return err
	}
	return nil
}

// startTransport prepares the bootstrap, and starts to serve the peer port.
func (n *node) startTransport(ctx context.Context) error {
	n.poller.Bootstrap = n.newBootstrap()
	n.poller.Bootstrap.Report = n.poller.BootstrapReport
	options := transport.Options{
		Logger:          slog.New(quietAfter{n.options.Logger.Handler(), ctx.Done()}),
		ClusterID:       n.identity.ClusterID,
		Boot:            n.log.Boot(),
		Listener:        n.ports.PeerListener(),
		ReceiveSnapshot: n.log.ReceiveSnapshot,
		Bootstrap:       n.poller.HandleAnnouncement,
		Exchange:        n.handleExchange,
		Forward:         n.newForwardHandler(),
		OnWrongMember:   n.handleWrongMember,
	}
	n.ports.SecurePeers(&options)
	return n.network.Listen(ctx, options)
}

// drain reports not ready, and keeps serving until load balancers have noticed.
func (n *node) drain(serving context.Context) {
	n.options.Logger.Info("stopping")
	n.ready.stop()
	n.ports.API.Drain()
	n.transferBeforeStop(serving)
	if n.options.DrainPeriod == 0 {
		return
	}
	n.options.Logger.Info("draining before the stop", "period", n.options.DrainPeriod)
	select {
	case <-time.After(n.options.DrainPeriod):
	case <-serving.Done():
	}
}

// transferTimeout bounds the wait for another leader before a stop.
const transferTimeout = 2 * time.Second

// transferBeforeStop transfers the leadership, so that a requested stop costs no election timeout.
func (n *node) transferBeforeStop(serving context.Context) {
	running := n.replicator.Replica.Load()
	if running == nil || running.Leader() != n.self.ID || len(running.Membership().Membership.Voters) == 1 {
		return
	}
	ctx, cancel := context.WithTimeout(serving, transferTimeout)
	defer cancel()
	// NoMember lets Raft choose the new leader.
	if err := running.TransferLeadership(ctx, raft.NoMember); err != nil {
		n.options.Logger.Info("leadership transfer before the stop failed", "error", err)
	}
}

// reportFatal passes an error to run, which stops the node. It must not block, because the log calls it.
func (n *node) reportFatal(err error) {
	select {
	case n.failure <- err:
	default:
	}
}

// awaitFatal waits for an error from reportFatal and returns it. It returns nil when ctx ends.
func (n *node) awaitFatal(ctx context.Context) error {
	select {
	case err := <-n.failure:
		if n.log.CheckDirectory() != nil {
			// The data directory was deleted. The node keeps running, because its memory may hold the last copy.
			return nil
		}
		return err
	case <-ctx.Done():
		return nil
	}
}

// checkServable returns an error while the node must refuse local reads. Before it first catches up, its state
// may be older than the state that it served before its restart. After its removal, it gets no updates.
func (n *node) checkServable() error {
	if n.ready.servesLocalReads.Load() && n.lifecycleState() != admin.StateRemoved {
		return nil
	}
	_, reason := operations{n}.Ready()
	return fmt.Errorf("%w: %s", config.ErrNotReady, reason)
}

// lifecycleState returns the node's current state, such as running, removed or stopping.
func (n *node) lifecycleState() admin.State {
	running := n.replicator.Replica.Load()
	if n.ready.stopping() {
		return admin.StateStopping
	}
	if running == nil && n.restore != nil {
		return admin.StateAwaitingRestore
	}
	if running == nil {
		return admin.StateInitial
	}
	at := running.Membership()
	if _, ok := at.Membership.Member(n.self.ID); ok {
		if n.removal.reportedByPeers.Load() {
			return admin.StateRemoved
		}
		return admin.StateRunning
	}
	// A new member also replays configurations that lack it, so absence alone isn't removal.
	if n.removal.wasMember.Load() {
		return admin.StateRemoved
	}
	return admin.StateAwaitingAdd
}

// ownAddress returns the host:port at which peers reach this node.
func (o *Options) ownAddress() string {
	if o.Address != "" {
		return o.Address
	}
	for _, p := range o.InitialPeers {
		if p.Name == o.Name {
			return p.Address
		}
	}
	_, port, _ := net.SplitHostPort(o.Peer)
	return net.JoinHostPort(o.Name+"."+o.DiscoveryService, port)
}

// randomNumber returns a random number other than 0.
func randomNumber() uint64 {
	var b [8]byte
	rand.Read(b[:]) // crypto/rand.Read never returns an error.
	return binary.BigEndian.Uint64(b[:]) | 1
}
