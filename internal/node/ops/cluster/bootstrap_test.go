package cluster

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// bootstrapGroup is a set of nodes that run the bootstrap protocol with each other.
type bootstrapGroup struct {
	peers []Peer
	nodes map[string]*Bootstrap
	ids   uint64
}

func newBootstrapGroup(names ...string) *bootstrapGroup {
	g := &bootstrapGroup{nodes: map[string]*Bootstrap{}}
	for _, name := range names {
		g.peers = append(g.peers, Peer{Name: name, Address: name + ":1"})
	}
	for _, name := range names {
		g.wipe(name)
	}
	return g
}

// wipe gives a node a new, empty disk.
func (g *bootstrapGroup) wipe(name string) {
	g.ids++
	b := NewBootstrap(raft.Member{ID: raft.MemberID(g.ids), Name: name, Address: name + ":1"}, "cluster")
	b.Report = func() Report { return Report{MaxLevel: 1} }
	b.setInitialPeers(g.peers)
	g.nodes[name] = b
}

// announce lets one node announce itself to another, both ways.
func (g *bootstrapGroup) announce(from, to string) {
	b := g.nodes[from].Announcement()
	g.nodes[to].handleAnnouncement(b)
	g.nodes[from].handleAnnouncement(g.nodes[to].Announcement())
}

func (g *bootstrapGroup) round() {
	for _, a := range g.peers {
		for _, b := range g.peers {
			if a != b {
				g.announce(a.Name, b.Name)
			}
		}
	}
}

func TestBootstrapFormsOneConfigurationOfAllNodes(t *testing.T) {
	g := newBootstrapGroup("a", "b", "c")
	g.round()
	g.round()
	for name, b := range g.nodes {
		first, decided := b.outcome()
		if !decided || first == nil || len(first.Members) != 3 {
			t.Errorf("%s: decided %v on %+v", name, decided, first)
		}
	}
}

func TestBootstrapNeedsEveryNode(t *testing.T) {
	g := newBootstrapGroup("a", "b", "c")
	for range 10 {
		g.announce("a", "b")
		g.announce("b", "a")
	}
	for _, name := range []string{"a", "b"} {
		if _, decided := g.nodes[name].outcome(); decided {
			t.Errorf("%s decided without c", name)
		}
	}
	if got := g.nodes["a"].NotReadyReason(); !strings.Contains(got, "2 of 3") || !strings.Contains(got, "(a, b)") {
		t.Errorf("notReadyReason() = %q, want the nodes seen so far", got)
	}
}

func TestBootstrapDistinguishesWipedNode(t *testing.T) {
	g := newBootstrapGroup("a", "b", "c")
	g.round()
	g.round()
	g.wipe("c")
	g.round()
	if first, decided := g.nodes["c"].outcome(); !decided || first != nil {
		t.Errorf("the wiped c: decided %v on %+v, want to wait to be added", decided, first)
	}
}

func TestWipedMajorityFormsNothing(t *testing.T) {
	g := newBootstrapGroup("a", "b", "c")
	g.round()
	g.round()
	g.wipe("b")
	g.wipe("c")
	for range 5 {
		g.round()
	}
	for _, name := range []string{"b", "c"} {
		if first, _ := g.nodes[name].outcome(); first != nil {
			t.Errorf("the wiped %s formed %+v", name, first)
		}
	}
}

func TestBootstrapIgnoresUnknownPeers(t *testing.T) {
	g := newBootstrapGroup("a", "b")
	for _, stranger := range []wire.Bootstrap{
		{Name: "x", MemberID: 9, Address: "x:1", ClusterID: "cluster"},
		{Name: "b", MemberID: 9, Address: "b:1", ClusterID: "another"},
		{Name: "a", MemberID: 9, Address: "a:1", ClusterID: "cluster"},
	} {
		g.nodes["a"].handleAnnouncement(stranger)
	}
	if got := g.nodes["a"].NotReadyReason(); !strings.Contains(got, "1 of 2") {
		t.Errorf("notReadyReason() = %q, want unknown peers to be ignored", got)
	}
}

// Announcements and disk wipes happen in random order. Two disks must never hold different first memberships.
func TestBootstrapNeverFormsTwoClusters(t *testing.T) {
	tier.Long(t)
	names := []string{"a", "b", "c", "d", "e"}
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 1))
		g := newBootstrapGroup(names[:3+r.IntN(3)]...)
		for range 200 {
			from, to := g.peers[r.IntN(len(g.peers))].Name, g.peers[r.IntN(len(g.peers))].Name
			if r.IntN(40) == 0 {
				g.wipe(from)
			}
			if from != to {
				g.announce(from, to)
			}
			formed := map[string]bool{}
			for _, b := range g.nodes {
				if first, _ := b.outcome(); first != nil {
					formed[membersText(first)] = true
				}
			}
			if len(formed) > 1 {
				t.Fatalf("seed %d: first memberships = %v, want at most one", seed, formed)
			}
		}
	}
}

func membersText(m *raft.Membership) string {
	var parts []string
	for _, member := range m.Members {
		parts = append(parts, member.Name+"="+member.ID.String())
	}
	return strings.Join(parts, " ")
}
