package clientport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/internal/node/member/pause"
	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/internal/system/httpserver"
)

// shutdownGrace is the grace period of requests and watches at a stop.
const shutdownGrace = 5 * time.Second

// Serve serves the HTTP ports until ctx ends. Running requests then get five seconds to finish.
func (p *Ports) Serve(ctx context.Context) error {
	g, serving := errgroup.WithContext(ctx)
	graceCtx, endGrace := context.WithCancel(context.WithoutCancel(ctx))
	defer endGrace()
	// When the stop begins, send waiting clients away and start the grace period.
	unregister := context.AfterFunc(serving, func() {
		p.API.Drain()
		time.AfterFunc(shutdownGrace, endGrace)
	})
	defer unregister()
	serve := func(l net.Listener, connections *httpserver.Connections, h http.Handler, tlsConfig *tls.Config) {
		if l != nil {
			g.Go(func() error { return p.serveListener(serving, graceCtx, l, connections, h, tlsConfig) })
		}
	}
	pauses := pause.NewDetector(p.options.Logger)
	go pauses.Run(graceCtx) // Writes are still served during the grace period.
	clients := pauses.Stamp(p.withReadiness(p.withMetrics(p.API)))
	serve(p.listeners.http, p.Connections, clients, nil)
	serve(p.listeners.https, p.Connections, clients, p.certificates.clientTLS())
	serve(p.listeners.ops, p.opsConnections, p.ops, p.certificates.ops.serverTLS(tls.VerifyClientCertIfGiven))
	err := g.Wait()
	p.API.End(graceCtx) // Shutdown doesn't track detached requests.
	return err
}

// withReadiness wraps a handler to answer /readyz, for load balancers that check the port to which they send traffic.
// Such a check has no credentials and any Host, so the reply omits the reason, which may name members and addresses.
func (p *Ports) withReadiness(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
		if r.URL.Path != "/readyz" || !isRead {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("Cache-Control", "no-store")
		ready, _ := p.ready()
		if !ready {
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprintln(w, "not ready")
			return
		}
		fmt.Fprintln(w, "ok")
	})
}

// serveListener serves one port until ctx ends, over TLS if tlsConfig is not nil. Running requests may continue
// until graceCtx ends.
func (p *Ports) serveListener(
	ctx, graceCtx context.Context, l net.Listener, connections *httpserver.Connections,
	h http.Handler, tlsConfig *tls.Config,
) error {
	server := httpserver.New(h, p.options.Logger)
	server.TLSConfig = tlsConfig
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return staleness.ConnContext(identity.ConnContext(ctx, conn), conn)
	}
	server.Protocols = new(http.Protocols)
	server.Protocols.SetHTTP1(true)
	serveErr := make(chan error, 1)
	limited := connections.Listen(server, l)
	go func() {
		if tlsConfig == nil {
			serveErr <- server.Serve(limited)
		} else {
			serveErr <- server.ServeTLS(limited, "", "")
		}
	}()
	select {
	case err := <-serveErr:
		return fmt.Errorf("serving %s: %w", l.Addr(), err)
	case <-ctx.Done():
	}
	if err := server.Shutdown(graceCtx); err != nil {
		_ = server.Close() // The grace period is over.
	}
	if err := <-serveErr; !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return context.Cause(ctx)
}
