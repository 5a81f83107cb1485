//go:build linux

package process

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// forwardedReads returns each kind of read that a member forwards, for a prefix with the key "mode".
func forwardedReads(prefix string) []apiCall {
	listing := "GET /v1/keys/" + namespace + "?values=1&prefix=" + prefix
	return []apiCall{
		{line: "GET " + keyPath + prefix + "mode"},
		{line: "HEAD " + keyPath + prefix + "mode"},
		{line: "GET " + keyPath + prefix + "mode", header: map[string]string{"Cache-Control": "stale-if-error=600"}},
		{line: listing},
		{line: listing, header: map[string]string{"Accept": "application/x-ndjson"}},
		{line: "GET /v1/render/" + namespace + "?prefix=" + prefix},
	}
}

// expectSameAsDirect requires the same responses, with this status, from the leader and the stale member.
func (p *tlsPartition) expectSameAsDirect(t *testing.T, c caller, prefix string, status int) {
	t.Helper()
	for _, read := range forwardedReads(prefix) {
		want := c.call(p.leader, read)
		if want.status != status {
			t.Fatalf("%v at the leader: got %v, want status %d", read, want, status)
		}
		got := c.call(p.stale, read)
		if got.status != want.status || got.value != want.value {
			t.Errorf("%v at the stale member: got %v, want %v", read, got, want)
		}
		for _, name := range []string{"Content-Type", "ETag", "Cache-Control", "WWW-Authenticate"} {
			if !slices.Equal(got.header.Values(name), want.header.Values(name)) {
				t.Errorf("%v: got %s %q, want %q", read, name, got.header.Values(name), want.header.Values(name))
			}
		}
	}
}

func TestForwardingAppliesCurrentAccessRules(t *testing.T) {
	tier.Long(t)
	if !insideOwnNetwork(t) {
		return
	}
	p := startTLSPartition(t, "--client-tls", "--peer-tls")
	storeToken, record := access.NewToken("ci", time.Now(), time.Now().Add(time.Hour))
	podToken := p.issuer.Token("shop/web")
	readers := []string{"token:ci", "serviceaccount:shop/web", "user:ann", "user:revoked"}
	p.put(p.leader, "private/mode", secretValue)
	p.replaceAccess("/v1/access", access.Document{Tokens: []access.Token{record}})
	p.allowOnly(append(readers, "user:removed")...)
	p.awaitAgreement()

	// The stale member learns none of these changes.
	p.cut()
	p.allowOnly(append(readers, "user:added")...)
	revocation := access.Revocation{Who: "user:revoked", IssuedBefore: time.Now()}
	p.replaceAccess("/v1/access", access.Document{Revocations: []access.Revocation{revocation}})
	p.asAdmin(apiCall{line: "PUT " + keyPath + "app/mode", body: secretValue})
	user := func(name string) caller { return p.withCertificate(p.ca, pki.RoleUser, name) }
	cases := []struct {
		name   string
		caller caller
		prefix string
		status int
	}{
		{"admin token", p.admin, "private/", 200},
		{"store token", p.withToken(storeToken), "app/", 200},
		{"ServiceAccount token", p.withToken(podToken), "app/", 200},
		{"certificate", user("ann"), "app/", 200},
		{"anonymous", p.anonymous, "app/", 401},
		{"added rule", user("added"), "app/", 200},
		{"removed rule", user("removed"), "app/", 403},
		{"revoked certificate", user("revoked"), "app/", 401},
		{"token outside its prefix", p.withToken(podToken), "private/", 403},
		{"certificate outside its prefix", user("ann"), "private/", 403},
		{"unknown token", p.withToken("unknown"), "app/", 401},
		{"token without TLS", caller{token: podToken}, "app/", 401},
		{"certificate of another CA", p.withCertificate(newCA(t), pki.RoleUser, "ann"), "app/", 401},
		{"admin certificate without --ops-tls", p.withCertificate(p.ca, pki.RoleAdmin, "ann"), "app/", 401},
		{"member certificate", p.withCertificate(p.ca, pki.RoleNode, p.peer.name), "app/", 401},
	}
	p.stale.awaitUnready()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) { p.expectSameAsDirect(t, c.caller, c.prefix, c.status) })
	}
	p.heal()
	p.expectNoSecretsInLogs(storeToken, podToken)
}

func TestForwardingAuditsCallerOnce(t *testing.T) {
	tier.Long(t)
	if !insideOwnNetwork(t) {
		return
	}
	p := startTLSPartition(t, "--client-tls", "--peer-tls")
	for _, key := range []string{"app/hedged", "app/token", "app/certificate"} {
		p.put(p.leader, key, "value")
	}
	p.allowOnly("user:ann", "serviceaccount:shop/web")
	p.awaitAgreement()
	ann := p.withCertificate(p.ca, pki.RoleUser, "ann")
	pod := p.withToken(p.issuer.Token("shop/web"))

	p.cut()
	p.expectForwarded("a read right after the cut", ann.get(p.stale, "app/hedged"), "value")
	p.stale.awaitUnready()
	p.expectForwarded("a read with a token", pod.get(p.stale, "app/token"), "value")
	p.expectForwarded("a read with a certificate", ann.get(p.stale, "app/certificate"), "value")
	if got := ann.get(p.stale, "private"); got.status != http.StatusForbidden {
		t.Errorf("a read without a rule: got %v, want 403", got)
	}
	p.heal()
	each(p.nodes, (*node).stop)
	for _, want := range []auditLine{
		{Node: p.peer.name, Who: "user:ann", Key: "app/hedged", Decision: "allowed", Count: 1},
		{Node: p.peer.name, Who: "serviceaccount:shop/web", Key: "app/token", Decision: "allowed", Count: 1},
		{Node: p.peer.name, Who: "user:ann", Key: "app/certificate", Decision: "allowed", Count: 1},
		{Node: p.peer.name, Who: "user:ann", Key: "private", Decision: "refused", Count: 1},
	} {
		if got := p.auditLines(want.Key); !slices.Equal(got, []auditLine{want}) {
			t.Errorf("the audit logs: got %+v, want only %+v", got, want)
		}
	}
}

func TestForwardingTakesNoIdentityFromHeaders(t *testing.T) {
	tier.Long(t)
	if !insideOwnNetwork(t) {
		return
	}
	p := startTLSPartition(t, "--client-tls", "--peer-tls")
	p.allowOnly("user:ann", "serviceaccount:shop/web")
	p.awaitAgreement()
	p.cut()
	p.stale.awaitUnready()
	ann := pki.Identity{Cluster: tlsClusterID, Role: pki.RoleUser, Name: "ann"}
	headers := map[string]string{
		"Conclave-Served-By":      p.peer.name,
		"Forwarded":               "proto=https;by=" + p.stale.name,
		"X-Forwarded-Proto":       "https",
		"X-Forwarded-Client-Cert": "URI=" + ann.String(),
		access.AssertionHeader:    "configsets:" + namespace + "/app",
	}
	callers := map[string]caller{
		"anonymous":          p.anonymous,
		"token without TLS":  {token: p.issuer.Token("shop/web")},
		"member certificate": p.withCertificate(p.ca, pki.RoleNode, p.stale.name),
	}
	for header, value := range headers {
		read := apiCall{line: "GET " + keyPath + "app/mode", header: map[string]string{header: value}}
		for name, c := range callers {
			for _, n := range []*node{p.stale, p.peer} {
				got := c.call(n, read)
				if !got.denied() && got.status != http.StatusBadRequest {
					t.Errorf("%s with %s at node %s: got %v, want 400, 401 or 403", name, header, n.name, got)
				}
			}
		}
	}
}

func TestForwardingWithoutPeerTLS(t *testing.T) {
	tier.Long(t)
	if !insideOwnNetwork(t) {
		return
	}
	p := startTLSPartition(t, "--client-tls")
	p.cut()
	p.put(p.leader, "app/mode", "new")
	p.stale.awaitUnready()
	for name, c := range map[string]caller{
		"no credentials": p.anonymous,
		"a token":        p.admin,
		"a certificate":  p.withCertificate(p.ca, pki.RoleUser, "ann"),
	} {
		if got := c.get(p.stale, "app/mode"); !got.unavailable() || got.servedBy() != "" {
			t.Errorf("HTTPS with %s: got %v served by %q, want the member's own 503 or 504", name, got, got.servedBy())
		}
	}
	p.expectForwarded("plain HTTP", p.read(p.stale, "app/mode"), "new")
}

// The stale member can't reach the leader, so the report can arrive only with the forwarded read.
func TestForwardingDeliversReaderReport(t *testing.T) {
	tier.Long(t)
	if !insideOwnNetwork(t) {
		return
	}
	p := startTLSPartition(t, "--client-tls", "--peer-tls")
	ann := p.withCertificate(p.ca, pki.RoleUser, "ann")
	render := apiCall{line: "GET /v1/render/" + namespace + "?prefix=app/"}
	document := ann.call(p.stale, render)
	p.cut()
	p.stale.awaitUnready()
	render.header = map[string]string{
		"If-None-Match":         document.header.Get("ETag"),
		"Conclave-Reader":       "checkout; state=rejected; reason=check",
		"Conclave-Reader-Facts": "kind=program",
	}
	if got := ann.call(p.stale, render); got.status != http.StatusNotModified {
		t.Errorf("a render with a report: got %v, want 304", got)
	}
	p.leader.awaitReaders(`"name":"checkout"`)
	got := p.admin.call(p.leader, apiCall{line: "GET /v1/readers/" + namespace})
	for _, want := range []string{`"state":"rejected"`, `"reason":"check"`, `"kind":"program"`, `"user:ann"`} {
		if !strings.Contains(got.value, want) {
			t.Errorf("the leader's readers: got %s, want %s", got.value, want)
		}
	}
}
