package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
)

// TLSFiles name the PEM files for https endpoints. The client reads them again for each
// connection, so certificates and CAs can be replaced while a program runs. Connections
// through HTTPS_PROXY keep the first CAs.
type TLSFiles struct {
	// CA holds the CA certificates that verify the nodes. The default is the system's CAs.
	CA string
	// Certificate and Key are the client certificate, which nodes accept instead of a token.
	// Set both or neither.
	Certificate, Key string
}

// Secure makes a transport use the files for https, and keeps its dialer. It opens no
// connection. The error names the file that is unusable.
func (f TLSFiles) Secure(transport *http.Transport) error {
	return f.SecureWith(transport, os.ReadFile)
}

// SecureWith is like Secure, but reads the files with readFile.
func (f TLSFiles) SecureWith(transport *http.Transport, readFile func(name string) ([]byte, error)) error {
	config, err := f.read(readFile)
	if err != nil {
		return err
	}
	// Connections through a proxy use this configuration instead of DialTLSContext.
	transport.TLSClientConfig = config
	reload := func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		current, err := f.read(readFile)
		if err != nil {
			return nil, err
		}
		// As crypto/tls does by default, send no certificate if the server wouldn't accept this one.
		if request.SupportsCertificate(&current.Certificates[0]) != nil {
			return new(tls.Certificate), nil
		}
		return &current.Certificates[0], nil
	}
	if f.Certificate != "" {
		config.GetClientCertificate = reload
	}
	transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		config, err := f.read(readFile)
		if err != nil {
			return nil, err
		}
		if config.ServerName, _, err = net.SplitHostPort(address); err != nil {
			return nil, err
		}
		dial := transport.DialContext
		if dial == nil {
			dial = new(net.Dialer).DialContext
		}
		ctx, cancelDial := untilSuperseded(ctx)
		defer cancelDial()
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		ctx, cancelHandshake := withHandshakeTimeout(ctx)
		defer cancelHandshake()
		secured := tls.Client(conn, config)
		if err := secured.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return nil, explainTLS(cmp.Or(context.Cause(ctx), err))
		}
		return secured, nil
	}
	return nil
}

// read builds a TLS configuration from the files' current content.
func (f TLSFiles) read(readFile func(string) ([]byte, error)) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}}
	if f.CA != "" {
		text, err := readFile(f.CA)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s has no CA certificate in PEM format", f.CA)
		}
	}
	if f.Certificate == "" && f.Key == "" {
		return config, nil
	}
	if f.Certificate == "" || f.Key == "" {
		return nil, fmt.Errorf("give both a certificate and its key, not only %s", cmp.Or(f.Certificate, f.Key))
	}
	certificate, certificateErr := readFile(f.Certificate)
	key, keyErr := readFile(f.Key)
	pair, err := tls.X509KeyPair(certificate, key)
	if err = cmp.Or(certificateErr, keyErr, err); err != nil {
		return nil, fmt.Errorf("%s and %s: %w", f.Certificate, f.Key, err)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}

// explainTLS adds the likely cause to a failed handshake: the endpoint doesn't speak TLS, or
// no known CA signed its certificate.
func explainTLS(err error) error {
	var header tls.RecordHeaderError
	var unknown x509.UnknownAuthorityError
	switch {
	case errors.As(err, &header):
		return fmt.Errorf("the endpoint doesn't use TLS; try http://: %w", err)
	case errors.As(err, &unknown):
		return fmt.Errorf("the endpoint's certificate is from an untrusted CA; give the cluster's CA file: %w", err)
	}
	return err
}

// wantsTLS reports whether a reply is the one that Go's TLS servers give to a plain HTTP
// request.
func wantsTLS(status int, body []byte) bool {
	return status == http.StatusBadRequest &&
		strings.HasPrefix(string(body), "Client sent an HTTP request to an HTTPS server")
}
