package oidc

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/bounded"
)

const (
	requestTimeout = 10 * time.Second
	maxReplyBytes  = 1 << 20
)

// Discovery is the part of a provider's discovery document that Conclave uses.
type Discovery struct {
	// Issuer is the provider's name. Authorization, Token, Keys, Device and Revocation are URLs.
	Issuer        string `json:"issuer"`
	Authorization string `json:"authorization_endpoint"`
	Token         string `json:"token_endpoint"`
	Keys          string `json:"jwks_uri"`
	// Device, Revocation and Scopes may be empty.
	Device     string   `json:"device_authorization_endpoint"`
	Revocation string   `json:"revocation_endpoint"`
	Scopes     []string `json:"scopes_supported"`
}

// NewClient returns a client for a provider. It trusts the PEM certificates in ca or, if ca is empty, the system's CAs.
func NewClient(ca string) *http.Client {
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: maxReplyBytes,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12},
	}
	if ca != "" {
		transport.TLSClientConfig.RootCAs = x509.NewCertPool()
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(ca))
	}
	return &http.Client{
		Transport: transport, Timeout: requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Discover fetches and checks the discovery document of an issuer.
func Discover(ctx context.Context, client *http.Client, issuer string) (*Discovery, error) {
	d := new(Discovery)
	if err := get(ctx, client, strings.TrimSuffix(issuer, "/")+"/.well-known/openid-configuration", d); err != nil {
		return nil, err
	}
	if d.Issuer != issuer {
		return nil, fmt.Errorf("the provider calls itself %.200q, not %q; configure exactly that issuer", d.Issuer, issuer)
	}
	endpoints := []struct{ field, url string }{
		{"authorization_endpoint", d.Authorization},
		{"token_endpoint", d.Token},
		{"jwks_uri", d.Keys},
		// The issuer stands in for an optional endpoint that is absent.
		{"device_authorization_endpoint", cmp.Or(d.Device, issuer)},
		{"revocation_endpoint", cmp.Or(d.Revocation, issuer)},
	}
	for _, endpoint := range endpoints {
		err := admin.CheckProviderURL(endpoint.url)
		if err == nil && strings.HasPrefix(issuer, "https:") && !strings.HasPrefix(endpoint.url, "https:") {
			err = errors.New("it must use https, as the issuer does")
		}
		if err != nil {
			return nil, fmt.Errorf("%s in the discovery document of %s: %w", endpoint.field, issuer, err)
		}
	}
	return d, nil
}

// FetchKeys returns the provider's JSON Web Keys, unchecked.
func (d *Discovery) FetchKeys(ctx context.Context, client *http.Client) ([]json.RawMessage, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := get(ctx, client, d.Keys, &set); err != nil {
		return nil, err
	}
	if set.Keys == nil {
		return nil, fmt.Errorf("%s is not a JSON Web Key Set; check the provider's jwks_uri", d.Keys)
	}
	return set.Keys, nil
}

func get(ctx context.Context, client *http.Client, url string, document any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Accept", "application/json")
	reply, err := client.Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	body, err := bounded.Read(reply.Body, maxReplyBytes)
	switch {
	case reply.StatusCode != http.StatusOK:
		return fmt.Errorf("%s answered with status %d; check the issuer and the provider", url, reply.StatusCode)
	case errors.Is(err, bounded.ErrTooLong):
		return fmt.Errorf("%s is larger than the limit of %d bytes", url, maxReplyBytes)
	case err != nil:
		return fmt.Errorf("read %s: %w", url, err)
	case json.Unmarshal(body, document) != nil:
		return fmt.Errorf("%s is not the expected JSON document; check the issuer, and any proxy before the provider", url)
	}
	return nil
}
