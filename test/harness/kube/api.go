package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

// apiClient is a minimal Kubernetes client for the readiness checks at startup. It avoids client-go, which would
// make up most of this program, and kubectl, which takes 0.1 s to start.
type apiClient struct {
	http  *http.Client
	token string
}

// newAPIClient returns a client with the cluster's CA and admin token. The API server needn't be running yet.
func (c *cluster) newAPIClient() (*apiClient, error) {
	caPEM, err := os.ReadFile(c.path("pki", "ca.crt"))
	if err != nil {
		return nil, err
	}
	token, err := os.ReadFile(c.path("pki", "token"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(caPEM)
	return &apiClient{
		token: string(token),
		http: &http.Client{
			Timeout: 5 * time.Second,
			Transport: &http.Transport{
				DialContext:     dialerIn(c.controlPlaneNetns()),
				TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13},
			},
		},
	}, nil
}

// get sends a GET request, and decodes the JSON response unless into is nil.
func (a *apiClient) get(ctx context.Context, path string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+apiAddress+path, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	response, err := a.http.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", path, response.Status)
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(body, into)
}

// nodesReady returns an error unless exactly want nodes are Ready.
func (a *apiClient) nodesReady(ctx context.Context, want int) error {
	var list struct {
		Items []struct {
			Metadata struct{ Name string }
			Status   struct {
				Conditions []struct{ Type, Status, Message string }
			}
		}
	}
	if err := a.get(ctx, "/api/v1/nodes", &list); err != nil {
		return err
	}
	ready, reason := 0, ""
	for _, item := range list.Items {
		for _, condition := range item.Status.Conditions {
			if condition.Type != "Ready" {
				continue
			}
			if condition.Status == "True" {
				ready++
			} else {
				reason = fmt.Sprintf(", %s: %s", item.Metadata.Name, condition.Message)
			}
		}
	}
	if ready != want {
		return fmt.Errorf("%d of %d nodes are Ready%s", ready, want, reason)
	}
	return nil
}

// checkDNS looks up the API server's name from the node, through the DNS Service. Success shows that a CoreDNS
// pod, the node's kube-proxy and the route to that pod work.
func (n node) checkDNS(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	dial := dialerIn(n.netns())
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dial(ctx, network, net.JoinHostPort(dnsIP, "53"))
	}}
	addresses, err := resolver.LookupHost(ctx, "kubernetes.default.svc."+clusterDomain+".")
	var failure *net.DNSError
	if errors.As(err, &failure) {
		// The full message names the host's DNS server, which wasn't queried.
		return fmt.Errorf("DNS from %s: %s", n.hostname(), failure.Err)
	}
	if err != nil {
		return fmt.Errorf("DNS from %s: %w", n.hostname(), err)
	}
	if len(addresses) != 1 || addresses[0] != kubernetesIP {
		return fmt.Errorf("DNS from %s: kubernetes is %v, want %s", n.hostname(), addresses, kubernetesIP)
	}
	return nil
}
