package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// authenticate checks, after the TLS handshake, that the peer's certificate was issued to the named node.
func (t *Transport) authenticate(tlsConn *tls.Conn, name string) error {
	chain := tlsConn.ConnectionState().PeerCertificates
	if len(chain) == 0 {
		return fmt.Errorf("%w: the peer shows no certificate", ErrWrongMember)
	}
	if err := t.options.Authenticate(chain[0], name); err != nil {
		return fmt.Errorf("%w: %w", ErrWrongMember, err)
	}
	return nil
}

// checkMemberName refuses an authenticated peer that uses the member ID of a node with another name.
func (t *Transport) checkMemberName(h *wire.Hello) error {
	m, known := t.options.Resolve(h.From)
	if known && m.Name != h.Name {
		return fmt.Errorf("%w: node %q calls itself member %v, which is %q", ErrWrongMember, h.Name, h.From, m.Name)
	}
	return nil
}

// checkBootstrapName refuses a Bootstrap whose name differs from the name that TLS has authenticated. Otherwise
// one node could impersonate another while the cluster forms.
func (t *Transport) checkBootstrapName(name string, b *wire.Bootstrap) error {
	if t.options.ServerTLS != nil && b.Name != name {
		return fmt.Errorf("%w: node %q speaks for %q", ErrWrongMember, name, b.Name)
	}
	return nil
}

// explainTLS adds the likely cause to two TLS errors: the peer doesn't use TLS, or it refused this node's
// certificate. With TLS 1.3, the dialing side only sees a refused certificate at its first read.
func explainTLS(err error) error {
	var header tls.RecordHeaderError
	var remote *net.OpError
	switch {
	case errors.As(err, &header):
		return fmt.Errorf("the peer doesn't speak TLS, and this node does: %w", err)
	// crypto/tls reports an alert from the peer with this Op.
	case errors.As(err, &remote) && remote.Op == "remote error":
		return fmt.Errorf("the peer refuses this node's certificate: %w", err)
	}
	return err
}
