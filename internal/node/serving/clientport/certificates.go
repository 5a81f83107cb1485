package clientport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/system/metric"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
)

// certificates holds each port's certificate. A port without TLS has a nil Store.
type certificates struct {
	peer, client, ops certificate
	// server is the HTTPS port's second certificate. It is nil without Options.ServerTLS.
	server *serverCertificate
}

// certificate is one port's certificate.
type certificate struct {
	// port is the port's name in metrics and errors.
	port string
	*pki.Store
}

// namePlaceholder in a directory's path is replaced by the node's name, so all nodes can share their settings.
const namePlaceholder = "{name}"

// openCertificates reads the certificates that the options name.
func openCertificates(o *Options) (all certificates, err error) {
	serverAuth := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	mutualAuth := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	self := pki.Identity{Cluster: o.ClusterID, Role: pki.RoleNode, Name: o.Name}

	peer := pki.Options{Dir: o.PeerTLS, RequireCAs: true, Usages: mutualAuth, Check: pki.RequireIdentity(self)}
	if all.peer, err = openCertificate(o, "peer", peer); err != nil {
		return certificates{}, err
	}
	client := pki.Options{Dir: o.ClientTLS, CAsUnused: true, Usages: serverAuth, Check: checkHasHosts}
	if all.client, err = openCertificate(o, "client", client); err != nil {
		return certificates{}, err
	}
	ops := pki.Options{Dir: o.OpsTLS, Usages: serverAuth, Check: checkHasHosts}
	if all.ops, err = openCertificate(o, "ops", ops); err != nil {
		return certificates{}, err
	}
	all.server = newServerCertificate(o)
	return all, nil
}

// openCertificate reads one port's certificate. An empty source.Dir means that the port has no TLS.
func openCertificate(o *Options, port string, source pki.Options) (certificate, error) {
	if source.Dir == "" {
		return certificate{port: port}, nil
	}
	source.Dir = strings.ReplaceAll(source.Dir, namePlaceholder, o.Name)
	source.Logger = o.Logger.With("port", port)
	store, err := pki.Open(source)
	if err != nil {
		return certificate{}, fmt.Errorf("%s-tls: %w", port, err)
	}
	return certificate{port: port, Store: store}, nil
}

// checkHasHosts refuses a certificate without a DNS name or IP address, which no client could verify.
func checkHasHosts(c *x509.Certificate) error {
	if len(c.DNSNames) == 0 && len(c.IPAddresses) == 0 {
		return fmt.Errorf("the certificate of %q has neither a DNS name nor an IP address; reissue it with the names that clients use", c.Subject)
	}
	return nil
}

// inUse returns the certificates of the ports that use TLS.
func (c *certificates) inUse() []certificate {
	var found []certificate
	for _, cert := range []certificate{c.peer, c.client, c.ops} {
		if cert.Store != nil {
			found = append(found, cert)
		}
	}
	return found
}

// SecurePeers makes the transport use mutual TLS, if the peer port has a certificate.
func (p *Ports) SecurePeers(o *transport.Options) {
	c := &p.certificates
	cluster := p.options.ClusterID
	if c.peer.Store == nil {
		return
	}
	o.ServerTLS = c.peer.PeerServerConfig(cluster)
	o.ClientTLS = c.peer.PeerClientConfig()
	o.Authenticate = func(presented *x509.Certificate, name string) error {
		return pki.CheckIdentity(presented, pki.Identity{Cluster: cluster, Role: pki.RoleNode, Name: name})
	}
}

// clientTLS returns the configuration of the HTTPS port, or nil without TLS.
func (c *certificates) clientTLS() *tls.Config {
	if c.client.Store == nil {
		return nil
	}
	// Admins' client certificates come from the operations port's CAs, and are valid on this port too.
	config := c.client.RequestingConfig(c.ops.Store)
	if c.server != nil {
		c.server.addTo(config)
	}
	return config
}

// serverTLS returns the configuration of an HTTP server, nil without TLS.
func (c certificate) serverTLS(clients tls.ClientAuthType) *tls.Config {
	if c.Store == nil {
		return nil
	}
	return c.ServerConfig(clients)
}

var (
	expirySample = metric.Gauge("conclave_certificate_expiry_seconds",
		"Earliest expiry in the chain of the certificate in use, as Unix time.", "port")
	failingSample = metric.Gauge("conclave_certificate_failing",
		"1 while the certificate on disk is unusable and the node keeps the previous one.",
		"port")
)

// collect reports each certificate's expiry and state.
func (c *certificates) collect(ch chan<- prometheus.Metric) {
	inUse := c.inUse()
	if c.server != nil {
		if store := c.server.store.Load(); store != nil {
			inUse = append(inUse, certificate{port: serverLabel, Store: store})
		} else {
			failingSample.Emit(ch, 1, serverLabel)
		}
	}
	for _, cert := range inUse {
		expirySample.Emit(ch, float64(cert.Current().NotAfter().UnixMilli())/float64(time.Second.Milliseconds()), cert.port)
		failingSample.Emit(ch, metric.Bool(cert.Failing()), cert.port)
	}
}
