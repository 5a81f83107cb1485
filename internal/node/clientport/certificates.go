package clientport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/node/metric"
	"github.com/conclave-dev/conclave/internal/pki"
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
func openCertificates(o *Options) (certificates, error) {
	var all certificates
	serving, both := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	self := pki.Identity{Cluster: o.ClusterID, Role: pki.RoleNode, Name: o.Name}
	for _, cert := range []struct {
		certificate *certificate
		port, dir   string
		options     pki.Options
	}{
		{&all.peer, "peer", o.PeerTLS, pki.Options{RequireCAs: true, Usages: both, Check: pki.RequireIdentity(self)}},
		{&all.client, "client", o.ClientTLS, pki.Options{CAsUnused: true, Usages: serving, Check: checkHasHosts}},
		{&all.ops, "ops", o.OpsTLS, pki.Options{Usages: serving, Check: checkHasHosts}},
	} {
		cert.certificate.port = cert.port
		if cert.dir == "" {
			continue
		}
		cert.options.Dir = strings.ReplaceAll(cert.dir, namePlaceholder, o.Name)
		cert.options.Logger = o.Logger.With("port", cert.port)
		var err error
		if cert.certificate.Store, err = pki.Open(cert.options); err != nil {
			return certificates{}, fmt.Errorf("%s-tls: %w", cert.port, err)
		}
	}
	all.server = newServerCertificate(o)
	return all, nil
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
	c, cluster := &p.certificates, p.options.ClusterID
	if c.peer.Store == nil {
		return
	}
	o.ServerTLS, o.ClientTLS = c.peer.PeerServerConfig(cluster), c.peer.PeerClientConfig()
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
		"Expiry of the certificate in use, as Unix time.", "port")
	failingSample = metric.Gauge("conclave_certificate_failing",
		"1 while the certificate on disk is unusable and the node keeps the previous one.",
		"port")
)

// collect reports each certificate's expiry and state.
func (c *certificates) collect(ch chan<- prometheus.Metric) {
	inUse := c.inUse()
	if c.server != nil {
		if store := c.server.store.Load(); store != nil {
			inUse = append(inUse, certificate{serverLabel, store})
		} else {
			failingSample.Emit(ch, 1, serverLabel)
		}
	}
	for _, cert := range inUse {
		expirySample.Emit(ch, float64(cert.Current().NotAfter().UnixMilli())/float64(time.Second.Milliseconds()), cert.port)
		failingSample.Emit(ch, metric.Bool(cert.Failing()), cert.port)
	}
}
