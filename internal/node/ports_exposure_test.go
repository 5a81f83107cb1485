package node

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/oldstore"
)

// expose makes listen addresses accept connections on all interfaces. The tests still connect through loopback.
func expose(addresses ...*string) {
	for _, address := range addresses {
		*address = strings.Replace(*address, "127.0.0.1", "0.0.0.0", 1)
	}
}

func exposeAll(_ int, o *Options) { expose(&o.HTTP, &o.Peer, &o.Ops) }

func exposeInsecurely(i int, o *Options) {
	exposeAll(i, o)
	o.Insecure = true
}

func useAsOperatorToken(o *Options) { o.OperatorTokenFile, o.AdminTokenFile = o.AdminTokenFile, "" }

// wantOpen requires that node i serves a client without credentials, and that its store has no minimum mode.
func (c *mixedCluster) wantOpen(i int) {
	c.t.Helper()
	c.put(i, "k", "v")
	c.call(i, http.MethodGet, "/v1/kv/test/k", "", http.StatusOK)
	if got := c.status(i).Access; got.MinimumMode != "" || got.DefaultMode != "open" {
		c.t.Errorf("node %d has the modes %+v, want an open store without a minimum", i, got)
	}
}

func TestNewClusterRefusesExposedPortWithoutTLS(t *testing.T) {
	for want, edit := range map[string]func(*Options){
		"set --client-tls as":                     func(o *Options) { expose(&o.HTTP) },
		"set --peer-tls as":                       func(o *Options) { expose(&o.Peer) },
		"set --ops-tls as":                        func(o *Options) { expose(&o.Ops) },
		"set --client-tls, --peer-tls, --ops-tls": func(o *Options) { exposeAll(0, o); keepOnlySelf(o) },
		"accept the risk with --insecure":         func(o *Options) { expose(&o.Peer); useAsOperatorToken(o) },
		"set --admin-token-file":                  func(o *Options) { exposeInsecurely(0, o); o.AdminTokenFile = "" },
	} {
		o := newTestCluster(t).options(0)
		edit(&o)
		if err := Run(t.Context(), o, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Run = %v, want an error with %q", err, want)
		}
		// TLS needs a chosen cluster ID, which a formatted directory would refuse.
		if entries, _ := os.ReadDir(o.DataDir); len(entries) > 0 {
			t.Errorf("%s: the refusal left %v in the data directory", want, entries)
		}
	}
}

func TestNewClusterRefusesExposureAfterStartOnLoopback(t *testing.T) {
	c := newTestCluster(t)
	c.logOfRun("/livez", func(*Options) {}) // The peers are down, so no cluster forms.
	o := c.options(0)
	expose(&o.Peer)
	if err := Run(t.Context(), o, nil); err == nil || !strings.Contains(err.Error(), "--peer-tls") {
		t.Errorf("Run = %v, want an error that names --peer-tls", err)
	}
}

func TestNewExposedStoreIsEnforcedBeforeFirstWrite(t *testing.T) {
	c := newMixedCluster(t)
	c.addOptionEdit(exposeInsecurely)
	small, fitted := memoryHolding(40)
	c.memory[1] = small
	for i := range 3 {
		c.start(i)
	}
	for code, body := 0, ""; code != http.StatusUnauthorized; {
		if code, body = sendRequest(t, http.MethodPut, "http://"+c.at(0, 0)+"/v1/kv/test/k", "v"); code/100 == 2 {
			t.Fatalf("a write without credentials = %d %s, want a refusal", code, body)
		}
	}
	for i := range 3 {
		c.await(i, 2, "/readyz", http.StatusOK, "")
		c.call(i, http.MethodGet, "/v1/kv/test/k?consistency=local", "", http.StatusUnauthorized)
	}
	c.wantSizes("new", fitted)
	c.await(0, 2, "/metrics", http.StatusOK, "\nconclave_plaintext_ports 0\n")

	// An admin's choice outlasts a restart.
	c.set(0, admin.StoreChange{AccessMode: "open"})
	c.restart(0, 0, 0)
	c.put(0, "k", "v")
}

func TestNewStoreIsEnforcedAfterRestartDuringSetup(t *testing.T) {
	c := newMixedCluster(t)
	c.addOptionEdit(func(i int, o *Options) { exposeInsecurely(i, o); keepOnlySelf(o) })
	// Form the cluster as Run does, but start no replica.
	n := &node{options: c.options(0).withDefaults(), state: config.NewState()}
	for _, step := range []func() error{n.prepare, n.openDataDir} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	n.poller.Bootstrap = n.newBootstrap()
	n.poller.Bootstrap.Report = n.poller.BootstrapReport
	if _, err := n.formCluster(t.Context(), n.log.State()); err != nil {
		t.Fatal(err)
	}
	n.ports.Close()
	if err := n.log.Close(); err != nil {
		t.Fatal(err)
	}
	c.restart(0, 0, 0)
	c.call(0, http.MethodPut, "/v1/kv/test/k", "v", http.StatusUnauthorized)
}

func TestNewStoreWithTLSNeedsNoFlagAndLogsNextStep(t *testing.T) {
	c := newTestCluster(t)
	k := newKeyring(c)
	withTLS := c.editOptions
	log := c.logOfRun("/readyz", func(o *Options) {
		withTLS(0, o)
		o.ClusterID = k.cluster
		keepOnlySelf(o)
		expose(&o.HTTP, &o.Peer)
	})
	wantLogged(t, "the first start", log, "conclave access set --admin-token-file", true)
	wantLogged(t, "the first start", log, "without TLS", false)
}

func TestNewStoreStaysOpen(t *testing.T) {
	for name, edit := range map[string]func(int, *Options){
		"on loopback":               func(int, *Options) {},
		"with an exposed peer port": func(_ int, o *Options) { expose(&o.Peer); o.Insecure = true },
	} {
		t.Run(name, func(t *testing.T) {
			c := newMixedCluster(t)
			c.addOptionEdit(edit)
			c.startAll()
			c.wantOpen(0)
		})
	}
}

func TestInitialAccessModeOverridesDefault(t *testing.T) {
	c := newMixedCluster(t)
	c.addOptionEdit(func(i int, o *Options) { exposeInsecurely(i, o); o.InitialAccessMode = access.Open })
	c.startAll()
	c.put(0, "k", "v")
	c.awaitStatus(0, "the mode is stored", func(s *admin.Status) bool { return s.Access.MinimumMode == "open" })
}

// The operator may pass neither an access mode nor insecure.
func TestManagedNodeAppliesNoDefault(t *testing.T) {
	o := newTestCluster(t).options(0)
	exposeAll(0, &o)
	o.InitialPeers, o.DiscoveryService, o.InitialMembers = nil, "peers.test", 3
	useAsOperatorToken(&o)
	n := &node{options: o.withDefaults(), state: config.NewState()}
	if err := n.prepare(); err != nil {
		t.Fatal(err)
	}
	defer n.ports.Close()
	if err := n.formationError(); err != nil || n.enforcesByDefault() {
		t.Errorf("formationError = %v and enforcesByDefault = %t, want nil and false", err, n.enforcesByDefault())
	}
}

func TestExistingStoreStaysOpenAndNamesPlaintextPorts(t *testing.T) {
	for name, commands := range map[string][]oldstore.Command{"used": {putOldKey}, "unused": nil} {
		t.Run(name, func(t *testing.T) {
			c := newOldCluster(t, feature.MinLevel, commands...)
			c.addOptionEdit(exposeAll)
			c.startAll()
			c.wantOpen(0)
			c.await(0, 2, "/metrics", http.StatusOK, "\nconclave_plaintext_ports 3\n")
			header, _ := c.call(0, http.MethodGet, "/v1/cluster?survey=1", "", http.StatusOK)
			if got := header.Get("Conclave-Warning"); !strings.Contains(got, "without TLS (--http ") {
				t.Errorf("the survey's warning = %q, want the ports without TLS", got)
			}
		})
	}
}

func TestEmptyNodeJoinsOpenClusterWithoutTLS(t *testing.T) {
	c := newOldCluster(t, feature.MinLevel)
	c.addOptionEdit(exposeAll)
	c.addOptionEdit(func(_ int, o *Options) { o.ClusterID = oldstore.ClusterID })
	c.startAll()
	join := func(i int) {
		c.await(i, 2, "/readyz", http.StatusServiceUnavailable, "waiting to be added")
		c.change(admin.AddLearner, c.newMember(i))
		c.await(i, 2, "/readyz", http.StatusOK, "")
	}
	extra := c.startExtraNode()
	join(extra)

	// Node 2 loses its disk, and keeps the settings of an initial peer.
	lost := c.newMember(2)
	c.down(2)
	if err := os.RemoveAll(c.dir(2)); err != nil {
		t.Fatal(err)
	}
	c.change(admin.Remove, admin.NewMember{MemberID: lost.MemberID})
	c.start(2)
	join(2)
	c.wantOpen(2)
	c.wantOpen(extra)
}
