package raftcluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/lease"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/internal/system/clusterdns"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// HTTPMembers implements MemberClient and StoreOpener over HTTP, or HTTPS for clusters with TLS.
type HTTPMembers struct{ client *http.Client }

// accessKey is the context key that passes a request's Access to the dial. Each
// cluster has its own CAs, so the transport can't hold them.
type accessKey struct{}

// maxIdleConns limits the idle connections to all members. Each takes 50 KiB with TLS. An operator with more members
// than that opens a new connection for most status requests. Keeping a connection to every member would take memory
// that the operator needs for its long polls (see HTTPContacts): it keeps one open for each RaftCluster, and is sized
// for 1,000 of them.
const maxIdleConns = 64

// NewHTTPMembers returns a MemberClient that reuses connections across reconciles. With TLS, it verifies each
// member against its cluster's CAs and the URL's host name.
func NewHTTPMembers() *HTTPMembers {
	return &HTTPMembers{client: &http.Client{
		Transport: lease.Fence(&http.Transport{
			MaxIdleConnsPerHost: 1,
			MaxIdleConns:        maxIdleConns,
			IdleConnTimeout:     2 * plan.RequeueSettled,
			DialContext:         dialPlain,
			DialTLSContext:      dialTLS,
			// A pod that was replaced has another address, and a connection to
			// the old one may take minutes to fail by itself.
			ResponseHeaderTimeout: changeTimeout,
		}),
	}}
}

// HTTPContacts makes long polls over HTTP or HTTPS. It has its own connections, because a long poll
// occupies one permanently.
type HTTPContacts struct{ members HTTPMembers }

// contactsBufferBytes is the size of a long poll's two buffers. Each cluster has a long poll.
const contactsBufferBytes = 512

// NewHTTPContacts returns a ContactPoller that verifies members as NewHTTPMembers does.
func NewHTTPContacts() *HTTPContacts {
	transport := &http.Transport{
		MaxIdleConnsPerHost: 1,
		IdleConnTimeout:     admin.ContactsIdleTimeout,
		DialContext:         dialPlain,
		DialTLSContext:      dialTLS,
		ReadBufferSize:      contactsBufferBytes,
		WriteBufferSize:     contactsBufferBytes,
	}
	return &HTTPContacts{members: HTTPMembers{client: &http.Client{Transport: transport}}}
}

// AwaitContacts implements ContactPoller.
func (c *HTTPContacts) AwaitContacts(
	ctx context.Context, baseURL string, access Access, after string,
) (admin.Contacts, error) {
	ctx, client := c.members.clientFor(ctx, baseURL, access)
	return client.AwaitContacts(ctx, after)
}

// dialTimeout limits a dial with its TLS handshake. net/http continues a dial after its request has
// ended, so dials to a vanished host would otherwise pile up for minutes.
const dialTimeout = changeTimeout

// dialTarget splits a URL's address into the member's name and the address to dial.
func dialTarget(access Access, address string) (name, target string) {
	member := url.URL{Host: address}
	return member.Hostname(), net.JoinHostPort(cmp.Or(access.PodIP, member.Hostname()), member.Port())
}

func dialPlain(ctx context.Context, network, address string) (net.Conn, error) {
	access, _ := ctx.Value(accessKey{}).(Access)
	_, target := dialTarget(access, address)
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return clusterdns.Dial(ctx, network, target)
}

// dialTLS connects to a member over TLS, and trusts only its cluster's CAs.
func dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	access, _ := ctx.Value(accessKey{}).(Access)
	trusted, err := pki.ParseCABundle([]byte(access.Authorities))
	if err != nil {
		return nil, fmt.Errorf("read the cluster's CAs: %w", err)
	}
	name, target := dialTarget(access, address)
	config := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: trusted, ServerName: name}
	if strings.HasSuffix(address, fmt.Sprint(":", resources.PortClientTLS)) {
		// On this port, the user's certificate of spec.tls.serverSecretName may cover the member's name. For
		// localhost, a member always presents the certificate that the operator issued.
		config.ServerName = "localhost"
		config.VerifyConnection = func(state tls.ConnectionState) error {
			return state.PeerCertificates[0].VerifyHostname(name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	plain, err := clusterdns.Dial(ctx, network, target)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, err
	}
	return conn, nil
}

// clientFor returns a client for one member, and the context to use for its requests.
func (m *HTTPMembers) clientFor(ctx context.Context, baseURL string, access Access) (context.Context, *admin.Client) {
	ctx = context.WithValue(ctx, accessKey{}, access)
	return ctx, &admin.Client{BaseURL: baseURL, Token: access.Token, HTTPClient: m.client}
}

// Status implements MemberClient.
func (m *HTTPMembers) Status(ctx context.Context, baseURL string, access Access) (*admin.Status, error) {
	ctx, client := m.clientFor(ctx, baseURL, access)
	return client.Status(ctx)
}

// ChangeMembership implements MemberClient.
func (m *HTTPMembers) ChangeMembership(ctx context.Context, baseURL string, access Access, change admin.Change) error {
	ctx, client := m.clientFor(ctx, baseURL, access)
	_, err := client.ChangeMembership(ctx, change)
	return err
}

// TransferLeadership implements MemberClient.
func (m *HTTPMembers) TransferLeadership(ctx context.Context, baseURL string, access Access, successor string) error {
	ctx, client := m.clientFor(ctx, baseURL, access)
	_, err := client.TransferLeadership(ctx, successor)
	return err
}

// ChangeStore implements MemberClient.
func (m *HTTPMembers) ChangeStore(ctx context.Context, baseURL string, access Access, change admin.StoreChange) error {
	ctx, client := m.clientFor(ctx, baseURL, access)
	_, err := client.ChangeStore(ctx, change)
	return err
}

// OpenStore implements StoreOpener. The client doesn't retry, because the next reconcile may find another leader.
func (m *HTTPMembers) OpenStore(baseURL string, access Access) (*store.Client, error) {
	return store.New(store.Options{
		Endpoints:      []string{baseURL},
		HTTPClient:     &http.Client{Transport: accessTransport{next: m.client.Transport, access: access}},
		Token:          access.Token,
		Attempts:       1,
		AttemptTimeout: changeTimeout,
	})
}

// accessTransport passes one Access to the dials of all its requests.
type accessTransport struct {
	next   http.RoundTripper
	access Access
}

// RoundTrip implements http.RoundTripper.
func (t accessTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx := context.WithValue(request.Context(), accessKey{}, t.access)
	return t.next.RoundTrip(request.WithContext(ctx))
}
