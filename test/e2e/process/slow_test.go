//go:build linux

package process

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	// commandTimeout is the default timeout of the command line.
	commandTimeout = 10 * time.Second
	// largestTxnBytes leaves 1 KiB of a transaction's limit for its keys.
	largestTxnBytes = 4<<20 - 1<<10
)

// slowness describes the link to each member's peer port, and each member's disk.
type slowness struct {
	megabits             int
	roundTrip, syncDelay time.Duration
}

// A slowCluster has three members with a RaftCluster's timeouts, and with TLS for peers and clients.
type slowCluster struct {
	*cluster
	links            []*slowLink
	tls              *tls.Config
	leader, follower *node
	term             uint64
}

func startSlowCluster(t *testing.T, s slowness) *slowCluster {
	t.Helper()
	hosts := []string{harness.RandomLoopback(), harness.RandomLoopback(), harness.RandomLoopback()}
	c := &slowCluster{cluster: newClusterAt(t, hosts, "--cluster-id", tlsClusterID,
		"--election-timeout-min", "500ms", "--election-timeout-max", "1s", "--heartbeat-interval", "100ms")}
	ca := newCA(t)
	c.tls = &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool()}
	c.tls.RootCAs.AppendCertsFromPEM(ca.Pair.Certificate)
	var peers []string
	for _, n := range c.nodes {
		link := &slowLink{megabits: s.megabits, roundTrip: s.roundTrip}
		link.start(t, n.peer)
		c.links = append(c.links, link)
		peers = append(peers, n.name+"="+link.address)
	}
	for _, n := range c.nodes {
		dir := t.TempDir()
		pair := issueCertificate(t, ca, pki.RoleNode, n.name)
		files := map[string][]byte{"tls.crt": pair.Certificate, "tls.key": pair.Key, "ca.crt": ca.Pair.Certificate}
		for name, content := range files {
			mustSucceed(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		}
		n.args[slices.Index(n.args, "--initial-peers")+1] = strings.Join(peers, ",")
		n.args = append(n.args, "--https", httpsOnOwnHost(n), "--client-tls", dir, "--peer-tls", dir)
		if s.syncDelay > 0 {
			n.program = overlayBinary(t, slowNode)
			n.env = append(n.env, slowDiskEnv+"="+s.syncDelay.String())
		}
	}
	c.start()
	c.awaitReady()
	c.drain()
	c.leader = c.awaitLeader(c.nodes)
	c.follower = c.without(c.leader.name)[0]
	view, err := c.view(c.leader)
	mustSucceed(t, err)
	c.term = view.Term
	return c
}

// failingOver returns all members, in the order in which a client that starts at one of them tries them.
func (c *slowCluster) failingOver(first *node) []*node {
	return append([]*node{first}, c.without(first.name)...)
}

// newClient returns a client of the members' HTTPS ports.
func (c *slowCluster) newClient(attempts int, members ...*node) *client.Client {
	c.t.Helper()
	transport := &http.Transport{DialContext: client.NewDialer().DialContext, TLSClientConfig: c.tls}
	o := client.Options{HTTPClient: &http.Client{Transport: transport}, Attempts: attempts}
	for _, n := range members {
		o.Endpoints = append(o.Endpoints, "https://"+httpsOnOwnHost(n))
	}
	store, err := client.New(o)
	mustSucceed(c.t, err)
	c.t.Cleanup(store.Close)
	return store
}

// drain waits until no link has a queue, and returns the bytes that the members have sent so far.
func (c *slowCluster) drain() (sent int64) {
	c.t.Helper()
	for _, n := range c.nodes {
		c.awaitPut(n, "small", rand.Text())
	}
	c.awaitAgreement()
	for _, link := range c.links {
		sent += link.bytes.Load()
	}
	return sent
}

// writeLarge writes random bytes with an idempotency key, as the command line does. It uses a transaction if they
// don't fit one value.
func (c *slowCluster) writeLarge(members []*node, key string, size int) error {
	value := make([]byte, size)
	rand.Read(value)
	store := c.newClient(10, members...)
	ctx, cancel := context.WithTimeout(c.t.Context(), commandTimeout)
	defer cancel()
	if size <= config.MaxValueBytes {
		_, err := store.Put(ctx, namespace, key, value, client.PutOptions{IdempotencyKey: key})
		return err
	}
	_, err := store.Txn(ctx, client.Txn{Namespace: namespace, IdempotencyKey: key, Then: []client.Operation{
		{Op: client.OpPut, Key: key, Value: value[:size/2]},
		{Op: client.OpPut, Key: key + "-rest", Value: value[size/2:]},
	}})
	return err
}

// startSmallRequests writes and reads at each member, without retries, until stop is called. All must succeed.
func (c *slowCluster) startSmallRequests() (stop func()) {
	running, cancel := context.WithCancel(c.t.Context())
	var all sync.WaitGroup
	repeat := func(request func() error) {
		for running.Err() == nil {
			if err := request(); err != nil {
				c.t.Errorf("a small request beside a large write: %v", err)
			}
			time.Sleep(200 * time.Millisecond)
		}
	}
	for _, n := range c.nodes {
		store := c.newClient(1, n)
		write := func() error {
			_, err := store.Put(c.t.Context(), namespace, "small", []byte(rand.Text()), client.PutOptions{})
			return err
		}
		read := func() error {
			_, err := store.Get(c.t.Context(), namespace, "small", client.ReadOptions{})
			return err
		}
		all.Go(func() { repeat(write) })
		all.Go(func() { repeat(read) })
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// expectSent checks the bytes that a write has cost, that it was applied once, and that no election happened.
func (c *slowCluster) expectSent(key string, sent int64, needed int) {
	c.t.Helper()
	const maxRatio = 1.2
	ratio := float64(sent) / float64(needed)
	c.t.Logf("EVIDENCE %s, %s: the members sent %.2f times the bytes needed", c.t.Name(), key, ratio)
	if ratio < 1 || ratio > maxRatio {
		c.t.Errorf("%s: the members sent %d bytes, want 1 to %v times %d", key, sent, maxRatio, needed)
	}
	entry, err := c.newClient(10, c.nodes...).Get(c.t.Context(), namespace, key, client.ReadOptions{})
	mustSucceed(c.t, err)
	if entry.Version != 1 {
		c.t.Errorf("%s has version %d, want 1", key, entry.Version)
	}
	if view, err := c.view(c.leader); err != nil || view.Term != c.term {
		c.t.Fatalf("%s: the term is %d (error: %v), want %d", key, view.Term, err, c.term)
	}
}

func TestSlowLinkOrDiskGetsEachByteOnce(t *testing.T) {
	tier.Long(t)
	for name, s := range map[string]slowness{
		"20 Mbit":          {megabits: 20},
		"round trip 80 ms": {roundTrip: 80 * time.Millisecond},
		"sync 20 ms":       {syncDelay: 20 * time.Millisecond},
		"sync 200 ms":      {syncDelay: 200 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			c := startSlowCluster(t, s)
			for _, w := range []struct {
				key     string
				through *node
				size    int
				// links is the number of links that the write must cross.
				links int
			}{
				{"put-at-leader", c.leader, config.MaxValueBytes, 2},
				{"put-at-follower", c.follower, config.MaxValueBytes, 3},
				{"txn-at-leader", c.leader, largestTxnBytes, 2},
				{"txn-at-follower", c.follower, largestTxnBytes, 3},
			} {
				before := c.drain()
				stop := c.startSmallRequests()
				err := c.writeLarge(c.failingOver(w.through), w.key, w.size)
				stop()
				if err != nil {
					t.Fatalf("%s: %v", w.key, err)
				}
				c.expectSent(w.key, c.drain()-before, w.links*w.size)
			}
		})
	}
}

// At 5 Mbit/s, the transaction needs 6.7 s to reach the leader, and as long again to reach the followers.
func TestWriteThatOutlastsItsTimeoutLeavesNoCopies(t *testing.T) {
	tier.Long(t)
	c := startSlowCluster(t, slowness{megabits: 5})
	for _, w := range []struct {
		key     string
		members []*node
	}{
		{"one-endpoint", []*node{c.follower}},
		// To the client, the follower looks frozen. Its hedge reaches the leader before the first copy does.
		{"all-endpoints", append([]*node{c.follower, c.leader}, c.without(c.follower.name, c.leader.name)...)},
	} {
		before := c.drain()
		err := c.writeLarge(w.members, w.key, largestTxnBytes)
		if !errors.Is(err, client.ErrOutcomeUnknown) {
			t.Errorf("%s: Txn = %v, want an unknown outcome", w.key, err)
		}
		t.Logf("%s: the error is: %v", w.key, err)
		c.expectSent(w.key, c.drain()-before, 3*largestTxnBytes)
	}
}
