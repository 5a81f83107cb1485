//go:build linux

package process

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/oldstore"
)

// tlsClusterID is the cluster ID in the certificates. It is the ID that newClusterIn gives a cluster.
const tlsClusterID = oldstore.ClusterID

// A tlsPartition is a partialPartition whose members serve HTTPS and verify ServiceAccount tokens.
type tlsPartition struct {
	*partialPartition
	ca     *pki.CA
	issuer *identitytest.Issuer
	// anonymous and admin are callers over HTTPS.
	anonymous, admin caller
}

// startTLSPartition forms a cluster of three. Each of tlsFlags, such as --peer-tls, gets the member's certificate.
func startTLSPartition(t *testing.T, tlsFlags ...string) *tlsPartition {
	t.Helper()
	p := &tlsPartition{ca: newCA(t), issuer: identitytest.New(t)}
	p.partialPartition = newPartialPartition(t, 3,
		"--cluster-id", tlsClusterID, "--identity-file", p.issuer.File, "--plaintext-tokens", "refused")
	for _, n := range p.nodes {
		dir := t.TempDir()
		pair := issueCertificate(t, p.ca, pki.RoleNode, n.name)
		files := map[string][]byte{"tls.crt": pair.Certificate, "tls.key": pair.Key, "ca.crt": p.ca.Pair.Certificate}
		for name, content := range files {
			mustSucceed(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		}
		n.args = append(n.args, "--https", httpsOnOwnHost(n))
		for _, flag := range tlsFlags {
			n.args = append(n.args, flag, dir)
		}
	}
	p.anonymous = p.withToken("")
	p.admin = p.withToken(adminToken)
	p.form()
	return p
}

// httpsOnOwnHost returns the HTTPS address of a node that shares its host with no other.
func httpsOnOwnHost(n *node) string {
	host, _, _ := net.SplitHostPort(n.http)
	return net.JoinHostPort(host, "8443")
}

func newCA(t testing.TB) *pki.CA {
	t.Helper()
	ca, err := pki.NewCA("test", time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour))
	mustSucceed(t, err)
	return ca
}

func issueCertificate(t testing.TB, ca *pki.CA, role pki.Role, name string) pki.Pair {
	t.Helper()
	pair, err := ca.Issue(pki.Request{
		Identities: []pki.Identity{{Cluster: tlsClusterID, Role: role, Name: name}},
		DNSNames:   []string{"localhost"},
		NotBefore:  time.Now().Add(-time.Minute),
		NotAfter:   ca.NotAfter(),
	})
	mustSucceed(t, err)
	return pair
}

// A caller is a client with its credentials. Without a TLS configuration, it uses plain HTTP.
type caller struct {
	token string
	tls   *tls.Config
}

func (p *tlsPartition) withToken(token string) caller {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(p.ca.Pair.Certificate)
	return caller{token: token, tls: &tls.Config{ServerName: "localhost", RootCAs: roots}}
}

func (p *tlsPartition) withCertificate(ca *pki.CA, role pki.Role, name string) caller {
	p.t.Helper()
	pair := issueCertificate(p.t, ca, role, name)
	certificate, err := tls.X509KeyPair(pair.Certificate, pair.Key)
	mustSucceed(p.t, err)
	c := p.withToken("")
	c.tls.Certificates = []tls.Certificate{certificate}
	return c
}

// call sends a request on a new connection.
func (c caller) call(n *node, call apiCall) apiResponse {
	base := "http://" + n.http
	if c.tls != nil {
		base = "https://" + httpsOnOwnHost(n)
	}
	call.token = c.token
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: c.tls, DisableKeepAlives: true}}
	return send(client, base, waitTimeout, call)
}

func (c caller) get(n *node, key string) apiResponse {
	return c.call(n, apiCall{line: "GET " + keyPath + key})
}

// asAdmin sends a request that must succeed to the leader.
func (p *tlsPartition) asAdmin(call apiCall) {
	p.t.Helper()
	if got := p.admin.call(p.leader, call); !got.served() {
		p.t.Fatalf("%s: got %v, want success", call.line, got)
	}
}

// replaceAccess replaces an access document over HTTPS.
func (p *tlsPartition) replaceAccess(path string, document access.Document) {
	p.t.Helper()
	body, err := json.Marshal(document)
	mustSucceed(p.t, err)
	p.asAdmin(apiCall{line: "PUT " + path, body: string(body)})
}

// allowOnly enforces access and audits reads. Only these subjects may read app/.
func (p *tlsPartition) allowOnly(subjects ...string) {
	p.t.Helper()
	p.replaceAccess("/v1/access/"+namespace, access.Document{
		Mode:       access.Enforced,
		AuditReads: true,
		Rules:      []access.Rule{{Who: subjects, May: []access.Right{access.Read}, Keys: []string{"app/"}}},
	})
}

// An auditLine is part of a line of the audit log.
type auditLine struct {
	Node, Who, Key, Decision string
	Count                    int
}

// auditLines returns all members' lines about a key. Stop the members first, which flushes their logs.
func (c *cluster) auditLines(key string) []auditLine {
	c.t.Helper()
	var found []auditLine
	for text := range strings.Lines(c.logs()) {
		if !strings.HasPrefix(text, `{"audit":true`) {
			continue
		}
		var line auditLine
		mustSucceed(c.t, json.Unmarshal([]byte(text), &line))
		if line.Key == key {
			found = append(found, line)
		}
	}
	return found
}
