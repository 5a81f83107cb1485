//go:build linux

package process

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A tlsFleet is a set of readers that long-poll one document over TLS, each with its own ServiceAccount token.
type tlsFleet struct {
	*cluster
	issuer *identitytest.Issuer
	config *tls.Config
	// current counts the readers that have the document of the latest change. failed counts lost connections
	// and error replies.
	current, failed atomic.Int64
	latest          atomic.Pointer[string]
	running         sync.WaitGroup
}

// httpsOf returns a node's HTTPS address: its HTTP port, on another loopback address.
func httpsOf(n *node) string {
	host, port, _ := net.SplitHostPort(n.http)
	ip := net.ParseIP(host).To4()
	return net.JoinHostPort(net.IPv4(127, ip[1]^0x80, ip[2], ip[3]).String(), port)
}

// newTLSFleet gives the nodes an HTTPS port, starts them and stores the document.
func newTLSFleet(c *cluster) *tlsFleet {
	t := c.t
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(err)
	f := &tlsFleet{
		cluster: c,
		issuer:  identitytest.WithKey(t, "RS256", key),
		config:  &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool()},
	}
	from, until, dir := time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour), t.TempDir()
	authority, err := pki.NewCA("fleet", from, until)
	must(err)
	pair, err := authority.Issue(pki.Request{DNSNames: []string{"localhost"}, NotBefore: from, NotAfter: until})
	must(err)
	must(os.WriteFile(filepath.Join(dir, pki.FileCertificate), pair.Certificate, 0o600))
	must(os.WriteFile(filepath.Join(dir, pki.FileKey), pair.Key, 0o600))
	f.config.RootCAs.AppendCertsFromPEM(pair.Certificate)
	for _, n := range c.nodes {
		n.args = append(n.args, "--https", httpsOf(n), "--client-tls", dir, "--identity-file", f.issuer.File)
	}
	c.start()
	c.awaitReady()
	c.setAccess("/v1/access/fleet", &access.Document{Mode: access.Enforced, Rules: []access.Rule{
		{Who: []string{"serviceaccounts:shop"}, May: []access.Right{access.Read}, Keys: []string{"app/"}},
	}})
	f.change(c.nodes[0])
	return f
}

// change writes a new value, without a retry.
func (f *tlsFleet) change(n *node) {
	f.t.Helper()
	value := rand.Text() + strings.Repeat("v", 2000)
	f.latest.Store(&value)
	f.current.Store(0)
	if a := f.call(n, apiCall{token: adminToken, line: "PUT /v1/kv/fleet/app/value", body: value}); !a.served() {
		f.t.Fatalf("a write failed: %v", a)
	}
}

// join starts readers. Reader i begins at nodes[0], and after a failure goes to one of the others at once.
func (f *tlsFleet) join(count int, nodes ...*node) {
	ctx, stop := context.WithCancel(context.Background())
	f.t.Cleanup(func() { stop(); f.running.Wait() })
	for i := range count {
		token := f.issuer.Token(fmt.Sprint("shop/reader-", i))
		f.running.Go(func() {
			for at := nodes[0]; ctx.Err() == nil; at = nodes[(1+i%max(len(nodes)-1, 1))%len(nodes)] {
				f.poll(ctx, at, token)
				if f.failed.Add(1); at != nodes[0] || len(nodes) == 1 {
					time.Sleep(time.Second)
				}
			}
		})
	}
}

// poll reads on one connection until that fails.
func (f *tlsFleet) poll(ctx context.Context, n *node, token string) {
	conn, err := (&tls.Dialer{Config: f.config}).DialContext(ctx, "tcp", httpsOf(n))
	if err != nil {
		return
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	replies, tag := bufio.NewReaderSize(conn, 512), `"0"`
	for {
		fmt.Fprintf(conn, "GET /v1/render/fleet?prefix=app/&wait=10m HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nIf-None-Match: %s\r\n\r\n", token, tag)
		reply, err := http.ReadResponse(replies, nil)
		if err != nil {
			return
		}
		body, err := io.ReadAll(reply.Body)
		if reply.Body.Close(); err != nil || reply.StatusCode != http.StatusOK {
			return
		}
		if tag = reply.Header.Get("ETag"); strings.Contains(string(body), *f.latest.Load()) {
			f.current.Add(1)
		}
	}
}

// awaitReaders waits until count readers have the latest document, and wait at these nodes for the next.
func (f *tlsFleet) awaitReaders(count int, nodes ...*node) {
	f.t.Helper()
	for deadline := time.Now().Add(4 * waitTimeout); ; time.Sleep(100 * time.Millisecond) {
		waiting := 0.0
		for _, n := range nodes {
			waiting += n.metric(f.t, "conclave_http_watches")
		}
		if f.current.Load() >= int64(count) && int(waiting) == count {
			return
		}
		if time.Now().After(deadline) {
			f.t.Fatalf("of %d readers, %d have the document and %.0f wait; %d failures",
				count, f.current.Load(), waiting, f.failed.Load())
		}
	}
}

// needFiles ends a test that can't open a connection for each reader.
func needFiles(t testing.TB, readers int) {
	t.Helper()
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil || limit.Cur < uint64(readers*6/5+1100) {
		tier.Missing(t, "%d readers need a higher limit on open files than %d", readers, limit.Cur)
	}
}

func TestMemoryHoldsAFullStoreAndAFleetAtItsLimit(t *testing.T) {
	tier.Long(t)
	readers := tier.Size(1000, sizing.BudgetsFor(512<<20).Connections*httpserver.DetachedPerServed*5/6)
	needFiles(t, readers)
	c := newConfinedCluster(t, 1, 512<<20)
	if c == nil {
		return
	}
	f, n := newTLSFleet(c), c.nodes[0]
	stored := &dataset{cluster: c, size: 64 << 10}
	c.expectSurvival(func() string {
		summary := stored.fill(tier.Size(100, 1_000_000))
		stored.churn(c.nodes, tier.Size(10, 2000))
		return summary
	})
	c.expectSurvival(func() string {
		f.join(readers, n)
		f.awaitReaders(readers, n)
		for range tier.Size(2, 5) {
			stored.churn(c.nodes, 10)
			f.change(n)
			f.awaitReaders(readers, n)
		}
		if failed := f.failed.Load(); failed > 0 {
			t.Errorf("%d polls failed", failed)
		}
		return fmt.Sprintf("%d TLS readers with tokens get every change", readers)
	})
	// A snapshot then keeps a third copy of the keys alive, so the node may close connections.
	c.expectSurvival(func() string {
		stored.churn(c.nodes, tier.Size(10, 1000))
		f.change(n)
		f.awaitReaders(readers, n)
		return fmt.Sprintf("they get the next change after 64 clients have rewritten the store; %d polls failed", f.failed.Load())
	})
	stored.check(n)
}

// This test needs idle CPUs.
func TestKilledMembersReadersReturnWithoutAnElection(t *testing.T) {
	tier.Release(t)
	const readers = 10_000
	needFiles(t, readers)
	f := newTLSFleet(newCluster(t, 3, tokenFile(t)...))
	leader := f.awaitLeader(f.nodes)
	followers := f.without(leader.name)
	f.join(readers, followers[0], followers[1], leader)
	f.awaitReaders(readers, followers[0])
	term := leader.metric(t, "conclave_raft_term")
	f.current.Store(0)
	began := time.Now()
	followers[0].kill()
	writes := 0
	for ; f.current.Load() < readers && time.Since(began) < 4*waitTimeout; time.Sleep(10 * time.Millisecond) {
		if writes++; !succeeded(f.do(leader,
			request{method: http.MethodPut, key: "beside", value: fmt.Sprint(writes), timeout: waitTimeout})) {
			t.Fatalf("write %d failed", writes)
		}
	}
	f.awaitReaders(readers, followers[1], leader)
	for _, n := range []*node{leader, followers[1]} {
		if now := n.metric(t, "conclave_raft_term"); now != term {
			t.Errorf("the term of %s rose from %v to %v", n.name, term, now)
		}
	}
	t.Logf("EVIDENCE fleet: %d TLS readers of a killed member were served again after %v, beside %d writes; %d retries",
		readers, time.Since(began).Round(100*time.Millisecond), writes, f.failed.Load()-readers)
}
