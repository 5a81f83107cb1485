package resources

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Proxy is the outbound HTTP proxy of the operator, the members and the Jobs. The zero value means none.
type Proxy struct {
	// URL is the proxy's address, without credentials: every namespace with a RaftCluster can read it.
	URL string
	// Bypass lists further hosts to reach directly, in the syntax of NO_PROXY.
	Bypass []string
}

// alwaysBypassed lists the cluster's Services, and the addresses at which a pod gets its cloud role. A proxy would
// fetch the role of its own machine there. Go never sends requests for localhost to a proxy.
var alwaysBypassed = []string{".svc", ".cluster.local", "169.254.0.0/16", "fd00:ec2::/32"}

// Bypassing returns a copy of p with more hosts to reach directly.
func (p Proxy) Bypassing(hosts ...string) Proxy {
	p.Bypass = slices.Concat(p.Bypass, hosts)
	return p
}

// BypassingShortName returns p with the host of an endpoint's URL to reach directly, if that host has the form
// SERVICE or SERVICE.NAMESPACE. No pattern of NO_PROXY covers these names.
func (p Proxy) BypassingShortName(endpoint string) Proxy {
	parsed, err := url.Parse(endpoint)
	if err != nil {
		return p
	}
	host := parsed.Hostname()
	_, err = netip.ParseAddr(host)
	isAddress := err == nil
	if host == "" || isAddress || strings.Count(host, ".") > 1 {
		return p
	}
	return p.Bypassing(host)
}

// Variables returns the environment variables that make a Go program use the proxy, or nil if there is none.
func (p Proxy) Variables() []corev1.EnvVar {
	if p.URL == "" {
		return nil
	}
	return []corev1.EnvVar{
		{Name: "HTTP_PROXY", Value: p.URL},
		{Name: "HTTPS_PROXY", Value: p.URL},
		{Name: "NO_PROXY", Value: strings.Join(slices.Concat(alwaysBypassed, p.Bypass), ",")},
	}
}
