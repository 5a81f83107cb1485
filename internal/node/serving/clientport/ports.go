package clientport

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node/serving/audit"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/internal/system/httpserver"
)

// Options configure the ports. node.Options describes the fields of the same names.
type Options struct {
	Name, ClusterID string
	// Listen has the address of each port. An empty address leaves the port closed.
	Listen                                          Addresses
	PeerTLS, ClientTLS, ServerTLS, OpsTLS           string
	IdentityFile, AdminTokenFile, OperatorTokenFile string
	PlaintextTokens                                 string
	Audit                                           io.Writer
	MemoryLimit                                     int64
	Logger                                          *slog.Logger
}

// Ports are a node's ports. Call New, then Open, then Serve and Reload, and Close last.
type Ports struct {
	// Connections limits the connections of both client ports together.
	Connections *httpserver.Connections
	// Open sets API, Callers and Audit.
	API     *httpapi.Handler
	Callers *identity.Authenticator
	Audit   *audit.Log

	options          Options
	maxClients       int
	certificates     certificates
	listeners        listeners
	ops              http.Handler
	ready            func() (ready bool, reason string)
	opsConnections   *httpserver.Connections
	requestDurations *prometheus.HistogramVec
}

// New reads the certificates. It opens no port yet.
func New(o Options) (_ *Ports, err error) {
	// served is how many connections fit the memory budget inside net/http. Waiting clients are detached from
	// net/http and need less memory, so the total may be higher.
	served := cmp.Or(sizing.BudgetsFor(o.MemoryLimit).Connections, httpserver.DefaultMaxConnections)
	clients := min(maxClients(openFileLimit()), served*httpserver.DetachedPerServed)
	p := &Ports{
		options: o, maxClients: clients, requestDurations: newRequestHistogram(),
		Connections:    httpserver.NewConnectionsWithin(clients, served),
		opsConnections: httpserver.NewConnections(MaxOpsConnections),
	}
	p.certificates, err = openCertificates(&o)
	return p, err
}

// Open builds the client API, with this package's authenticator and audit log, and starts to listen.
// ready reports whether clients should be sent to the node.
func (p *Ports) Open(api httpapi.Options, ops http.Handler, ready func() (ready bool, reason string)) (err error) {
	p.setUpAuth()
	p.ops = ops
	p.ready = ready
	api.Identity = p.Callers
	api.Audit = p.Audit
	if p.API, err = httpapi.New(api); err != nil {
		return err
	}
	return p.listen()
}

// Reload follows changes of the certificate, identity and token files until ctx ends.
func (p *Ports) Reload(ctx context.Context) {
	var watching sync.WaitGroup
	for _, cert := range p.certificates.inUse() {
		watching.Go(func() { cert.Watch(ctx) })
	}
	if server := p.certificates.server; server != nil {
		watching.Go(func() { server.watch(ctx) })
	}
	p.Callers.Run(ctx)
	watching.Wait()
}
