package consulapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// connectionsMax leaves room for other requests when the most blocking queries (waitingMax) are waiting.
	connectionsMax       = waitingMax + 1024
	statusConnectionsMax = 32
)

// Options are the flags of "conclave consul".
type Options struct {
	// Listen is the address of the Consul API. Status, if set, is the address for probes and metrics.
	Listen, Status string
	// Hosts are the names that callers may use besides localhost and IP addresses.
	Hosts      []string
	Datacenter string
	// Version is the adapter's version, for its metrics.
	Version string
	// Channel, if set, makes reads get that channel's stable release, and refuses writes.
	Channel string
	// Root, if set, is prepended to every path. It is a namespace or release, optionally with a folder.
	Root string
	// ForwardTokens sends each caller's token to the store. The client must then have no identity.
	ForwardTokens bool
	// PlaintextTokens allows ForwardTokens beyond loopback without TLS.
	PlaintextTokens bool
	// TLSCert and TLSKey are PEM files that make Listen serve HTTPS.
	TLSCert, TLSKey string
	// Timeout limits each read or write of the store.
	Timeout time.Duration
}

// Adapter serves the Consul API.
type Adapter struct {
	options Options
	address *net.TCPAddr
	log     *slog.Logger
	store   *client.Client
	// stopping ends when the shutdown starts.
	stopping    context.Context
	certificate atomic.Pointer[tls.Certificate]
	originCheck http.CrossOriginProtection
	counters
}

// New checks the options. It opens no socket.
func New(o Options, log *slog.Logger) (*Adapter, error) {
	if o.Root != "" {
		o.Root = strings.Trim(o.Root, "/") + "/"
	}
	address, err := net.ResolveTCPAddr("tcp", o.Listen)
	switch {
	case o.Root != "" && (&request{root: o.Root}).setPath("") != nil:
		return nil, fmt.Errorf("--root %q: expected NAMESPACE, NAMESPACE.RELEASE or NAMESPACE/FOLDER, such as pay or pay/app", o.Root)
	case err != nil || o.Listen == "":
		return nil, fmt.Errorf("--listen %q: expected an address and a port, such as 127.0.0.1:8500", o.Listen)
	case o.Timeout <= 0:
		return nil, fmt.Errorf("--timeout %v: expected a positive duration, such as 10s", o.Timeout)
	case (o.TLSCert == "") != (o.TLSKey == ""):
		return nil, errors.New("pass both --tls-cert and --tls-key, or neither")
	case address.IP.IsLoopback(): // The remaining checks protect only addresses that other hosts can reach.
	case !o.ForwardTokens:
		return nil, fmt.Errorf("--listen %s is not a loopback address, and every caller would get the adapter's rights; "+
			"listen on 127.0.0.1, or add --forward-tokens", o.Listen)
	case o.TLSCert == "" && !o.PlaintextTokens:
		return nil, fmt.Errorf("--listen %s would receive tokens unencrypted; add --tls-cert and --tls-key, "+
			"or --allow-plaintext-tokens if a mesh encrypts the traffic", o.Listen)
	}
	a := &Adapter{options: o, address: address, log: log}
	if o.TLSCert != "" {
		if _, err := a.loadCertificate(nil); err != nil {
			return nil, fmt.Errorf("--tls-cert, --tls-key: %w", err)
		}
	}
	return a, nil
}

// loadCertificate reads the files for each handshake, and keeps the last good pair.
func (a *Adapter) loadCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	pair, err := tls.LoadX509KeyPair(a.options.TLSCert, a.options.TLSKey)
	if err == nil {
		a.certificate.Store(&pair)
	} else if a.certificate.Load() == nil {
		return nil, err
	} else {
		a.warn("can't reload the certificate", err)
	}
	return a.certificate.Load(), nil
}

// Run serves until ctx ends. Waiting requests then get 503, and others may finish.
// The store's client must use Transport.
func (a *Adapter) Run(ctx context.Context, store *client.Client) error {
	a.store, a.stopping = store, ctx
	listener, err := net.ListenTCP("tcp", a.address)
	if err != nil {
		return fmt.Errorf("%w; choose another --listen", err)
	}
	ended := make(chan error, 2)
	server := a.serve(listener, http.HandlerFunc(a.handle), connectionsMax, a.options.TLSCert != "", ended)
	defer func() { _ = server.Close() }()
	if a.options.Status != "" {
		listener, err := net.Listen("tcp", a.options.Status)
		if err != nil {
			return fmt.Errorf("%w; choose another --status", err)
		}
		status := a.serve(listener, a.statusRoutes(), statusConnectionsMax, false, ended)
		defer func() { _ = status.Close() }()
	}
	a.log.Info("serving the Consul KV API", "address", listener.Addr(), "forwardTokens", a.options.ForwardTokens,
		"channel", a.options.Channel, "root", a.options.Root)
	select {
	case err = <-ended:
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.options.Timeout)
	defer cancel()
	return cmp.Or(err, server.Shutdown(grace))
}

// serve starts a server in the background, with a limit on its connections and with TLS if secure is set. It
// sends the server's final error to ended.
func (a *Adapter) serve(
	listener net.Listener, handler http.Handler, connections int, secure bool, ended chan<- error,
) *http.Server {
	server := httpserver.New(handler, a.log)
	listener = httpserver.NewConnections(connections).Listen(server, listener)
	if secure {
		listener = tls.NewListener(listener, &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: a.loadCertificate})
	}
	go func() { ended <- server.Serve(listener) }()
	return server
}
