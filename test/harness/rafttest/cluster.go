package rafttest

import (
	"io"

	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

// TickMillis is the virtual duration of one tick.
const TickMillis = raftscript.TickMillis

// Cluster is a set of cores on virtual time, with a simulated network and disks.
// It writes one event a line to its field Out, an io.Writer.
type Cluster raftscript.Cluster

// node is one simulated member of a Cluster.
type node raftscript.Node

// NewCluster returns a cluster of voters with the given names.
func NewCluster(out io.Writer, seed uint64, names ...string) *Cluster {
	return (*Cluster)(raftscript.NewCluster(out, seed, names...))
}

func (c *Cluster) inner() *raftscript.Cluster { return (*raftscript.Cluster)(c) }

// Start starts a node from its disk.
func (c *Cluster) Start(name string) error { return c.inner().Start(name) }

// Crash stops a node at once. It loses its unfinished Writes.
func (c *Cluster) Crash(name string) error { return c.inner().Crash(name) }

// Tick advances the named nodes by one tick, or all running nodes if none is named.
func (c *Cluster) Tick(names ...string) { c.inner().Tick(names...) }

// Process does one node's pending work and reports whether it had any.
func (c *Cluster) Process(n *node) (bool, error) { return c.inner().Process((*raftscript.Node)(n)) }

// FinishWrites makes a node's outstanding Writes durable.
func (c *Cluster) FinishWrites(n *node) { c.inner().FinishWrites((*raftscript.Node)(n)) }

// Propose submits a client's command to a node.
func (c *Cluster) Propose(name, client, command string) error {
	return c.inner().Propose(name, client, command)
}

// Read asks a node for a read barrier on behalf of a client.
func (c *Cluster) Read(name, client string) error { return c.inner().Read(name, client) }

// Deliver delivers the messages in flight and reports whether there were any.
func (c *Cluster) Deliver() bool { return c.inner().Deliver() }

// Settle processes and delivers until the cluster is idle.
func (c *Cluster) Settle() error { return c.inner().Settle() }
