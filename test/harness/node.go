package harness

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A Node is one member of a cluster of node processes. Its data, addresses and log last across restarts. A test may
// change the fields before a start.
type Node struct {
	// Process is the latest run. It is nil before the first start.
	*Process
	// Program is the path of the node program.
	Program string
	Name    string
	// Dir is the data directory.
	Dir string
	// Log is the file with the output of all runs.
	Log string
	// HTTP, Peer and Ops are the addresses of the client, peer and operations ports.
	HTTP, Peer, Ops string
	// InitialPeers is the value of --initial-peers. If it is empty, the node doesn't get that flag.
	InitialPeers string
	// Flags are the other flags of every start.
	Flags []string

	t testing.TB
}

// StartNodes starts a cluster of count members on Localhost, and waits until all are ready. See [NewNodes].
func StartNodes(t testing.TB, program string, count int, flags ...string) []*Node {
	t.Helper()
	nodes := NewNodes(t, program, count, flags...)
	StartAll(nodes...)
	return nodes
}

// NewNodes configures a cluster of count members on Localhost, named a, b and so on, and starts none. When the test
// ends, it kills them. If the test has failed, it prints the ends of their logs.
func NewNodes(t testing.TB, program string, count int, flags ...string) []*Node {
	t.Helper()
	return NewNodesOn(t, program, slices.Repeat([]string{Localhost}, count), flags...)
}

// NewNodesOn is like NewNodes, with one member on each of the hosts.
func NewNodesOn(t testing.TB, program string, hosts []string, flags ...string) []*Node {
	t.Helper()
	dir := t.TempDir()
	var nodes []*Node
	var peers []string
	for i, host := range hosts {
		name := string(rune('a' + i))
		n := &Node{
			Program: program,
			Name:    name,
			Dir:     filepath.Join(dir, name),
			Log:     filepath.Join(dir, name+".log"),
			HTTP:    AddressOn(t, host),
			Peer:    AddressOn(t, host),
			Ops:     AddressOn(t, host),
			Flags:   slices.Clone(flags),
			t:       t,
		}
		t.Cleanup(n.cleanUp)
		nodes = append(nodes, n)
		peers = append(peers, name+"="+n.Peer)
	}
	for _, n := range nodes {
		n.InitialPeers = strings.Join(peers, ",")
	}
	return nodes
}

// StartAll starts the nodes, and then waits until all are ready.
func StartAll(nodes ...*Node) {
	for _, n := range nodes {
		n.t.Helper()
		n.Start()
	}
	for _, n := range nodes {
		n.AwaitReady(n.t, n.Ops)
	}
}

// Args returns the arguments that the node starts with.
func (n *Node) Args() []string {
	args := []string{"--name", n.Name, "--data-dir", n.Dir, "--http", n.HTTP, "--peer", n.Peer, "--ops", n.Ops}
	if n.InitialPeers != "" {
		args = append(args, "--initial-peers", n.InitialPeers)
	}
	return append(args, n.Flags...)
}

// Start starts the node with an empty environment, and returns at once. The flags apply only to this run, and
// override the flags of Args.
func (n *Node) Start(flags ...string) {
	n.t.Helper()
	if n.Process != nil && !n.HasExited() {
		n.t.Fatalf("node %s is already running", n.Name)
	}
	cmd := exec.Command(n.Program, append(n.Args(), flags...)...)
	cmd.Env = []string{}
	n.Process = Launch(n.t, cmd, n.Log)
}

func (n *Node) cleanUp() {
	if n.Process == nil {
		return
	}
	n.Kill()
	if n.t.Failed() {
		n.t.Logf("log of node %s:\n%s", n.Name, LogTail(n.Log))
	}
}
