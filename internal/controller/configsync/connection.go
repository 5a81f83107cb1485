package configsync

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/lease"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	dialTimeout    = 3 * time.Second
	requestTimeout = 10 * time.Second
	// maxReplyBytes leaves an export space for quoting, metadata and overridden values.
	maxReplyBytes = 4 * v1.MaxConfigBytes
)

// connection reaches one RaftCluster through its client Service.
type connection struct {
	driver    *Driver
	cluster   *v1.RaftCluster
	transport *http.Transport
	// token is nil before the first request and after a 401.
	token atomic.Pointer[string]
	// timedOutAt is when a dial last timed out, unless one has succeeded since.
	timedOutAt atomic.Pointer[time.Time]
}

// connect returns the shared connection to a cluster. A re-created cluster gets a new connection.
func (d *Driver) connect(cluster *v1.RaftCluster) *connection {
	key := client.ObjectKeyFromObject(cluster)
	fresh := &connection{driver: d, cluster: cluster}
	fresh.transport = &http.Transport{
		DialContext:         fresh.dial,
		DialTLSContext:      fresh.dialTLS,
		MaxIdleConnsPerHost: 2 * workers,
		IdleConnTimeout:     30 * time.Second,
	}
	stored, _ := d.connections.LoadOrStore(key, fresh)
	if c, ok := stored.(*connection); ok && c.cluster.UID == cluster.UID {
		return c
	}
	d.connections.Store(key, fresh)
	return fresh
}

func (d *Driver) disconnect(key any) {
	stored, _ := d.connections.LoadAndDelete(key)
	if c, ok := stored.(*connection); ok {
		c.transport.CloseIdleConnections()
	}
}

// client returns a store client that acts for the resource in assertion. It uses TLS unless the cluster's
// endpoint is plain HTTP.
func (c *connection) client(assertion access.Assertion) (*store.Client, error) {
	useTLS := !strings.HasPrefix(c.cluster.Status.Endpoint, "http:")
	endpoint := resources.ClientURL(c.cluster.Name, c.cluster.Namespace, useTLS)
	return store.New(store.Options{
		Endpoints:      []string{endpoint},
		HTTPClient:     &http.Client{Transport: assertingTransport{connection: c, assertion: assertion.String()}},
		Attempts:       2,
		AttemptTimeout: requestTimeout,
		PauseMax:       time.Second,
	})
}

// dial opens a connection. After a timeout, it fails at once for one Period. Otherwise the resources of one
// unreachable cluster would occupy every worker.
func (c *connection) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if at := c.timedOutAt.Load(); at != nil && time.Since(*at) < c.driver.Period {
		return nil, fmt.Errorf("connecting to %s timed out", address)
	}
	bounded, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	began := time.Now()
	conn, err := c.driver.Dial(bounded, network, address)
	if err == nil {
		c.timedOutAt.Store(nil)
	} else if time.Since(began) >= dialTimeout-time.Millisecond {
		c.timedOutAt.Store(new(time.Now()))
	}
	return conn, err
}

// dialTLS opens a TLS connection. It reads the CAs each time, so it follows their rotation.
func (c *connection) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	public := new(corev1.ConfigMap)
	if err := c.readOwned(ctx, resources.CAConfigMapName(c.cluster.Name), public); err != nil {
		return nil, err
	}
	trusted, err := pki.ParseCABundle([]byte(public.Data[pki.FileCABundle]))
	if err != nil {
		return nil, fmt.Errorf("ConfigMap %s: %w", public.Name, err)
	}
	plain, err := c.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	host, _, _ := strings.Cut(address, ":")
	conn := tls.Client(plain, &tls.Config{
		MinVersion: tls.VersionTLS13,
		RootCAs:    trusted,
		// For the Service's name, a store node may present the user's certificate of spec.tls.serverSecretName.
		// For localhost, it always presents the one that the operator issued. So ask for localhost, and verify
		// the Service's name separately.
		ServerName:       "localhost",
		VerifyConnection: func(state tls.ConnectionState) error { return state.PeerCertificates[0].VerifyHostname(host) },
	})
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, err
	}
	return conn, nil
}

// readOwned reads an object of the cluster's namespace, and fails unless the RaftCluster controls it.
func (c *connection) readOwned(ctx context.Context, name string, into client.Object) error {
	err := c.driver.Client.Get(ctx, client.ObjectKey{Namespace: c.cluster.Namespace, Name: name}, into)
	if err == nil && !metav1.IsControlledBy(into, c.cluster) {
		return fmt.Errorf("%s doesn't belong to RaftCluster %s", name, c.cluster.Name)
	}
	return err
}

// readToken returns the operator's token for the cluster, which is the first line of its Secret's entry.
func (c *connection) readToken(ctx context.Context) (string, error) {
	if token := c.token.Load(); token != nil {
		return *token, nil
	}
	secret := new(corev1.Secret)
	if err := c.readOwned(ctx, resources.OperatorSecretName(c.cluster.Name), secret); err != nil {
		return "", err
	}
	token, _, _ := strings.Cut(strings.TrimSpace(string(secret.Data[resources.TokenKey])), "\n")
	token = strings.TrimSpace(token)
	c.token.Store(&token)
	return token, nil
}

// assertingTransport adds the operator's token to each request, always together with the identity of the
// resource for which it acts.
type assertingTransport struct {
	connection *connection
	assertion  string
}

// RoundTrip implements http.RoundTripper.
func (a assertingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	token, err := a.connection.readToken(request.Context())
	if err != nil {
		return nil, err
	}
	request = request.Clone(request.Context())
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set(access.AssertionHeader, a.assertion)
	response, err := lease.Fence(a.connection.transport).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusUnauthorized {
		a.connection.token.Store(nil) // The next request reads the Secret again.
	}
	if strings.HasPrefix(request.URL.Path, "/v1/render/") || request.URL.Path == "/v1/batch" {
		response.Body = http.MaxBytesReader(nil, response.Body, maxReplyBytes)
	}
	return response, nil
}
