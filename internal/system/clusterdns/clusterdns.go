package clusterdns

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
)

// Domain returns the cluster domain of the pod in which the program runs, such as cluster.local. It returns ""
// outside Kubernetes.
func Domain() string { return localDomain() }

// localDomain reads the file once, because a kubelet never changes it during a container's life.
var localDomain = sync.OnceValue(func() string {
	resolvConf, err := os.ReadFile("/etc/resolv.conf")
	if err != nil {
		return ""
	}
	return parseDomain(string(resolvConf))
})

// parseDomain finds the cluster domain in the text of resolv.conf. A kubelet writes the search domains
// NAMESPACE.svc.DOMAIN, svc.DOMAIN and DOMAIN, before the domains of the machine.
func parseDomain(resolvConf string) string {
	var search []string
	for line := range strings.Lines(strings.ToLower(resolvConf)) {
		fields := strings.Fields(line)
		if len(fields) > 0 && fields[0] == "search" {
			search = fields[1:] // The last such line counts.
		}
	}
	for i := range search {
		search[i] = strings.TrimSuffix(search[i], ".")
	}
	for _, entry := range search {
		domain, isServiceDomain := strings.CutPrefix(entry, "svc.")
		inNamespaceSvc := strings.HasPrefix(domain, "svc.") && slices.Contains(search, strings.TrimPrefix(domain, "svc."))
		if isServiceDomain && !inNamespaceSvc && slices.Contains(search, domain) {
			return domain
		}
	}
	return ""
}

// Resolve calls lookup with the absolute name of host in a cluster domain. It calls lookup with host itself if the
// domain is empty, if host doesn't end in .svc, or if the absolute name doesn't exist. The hosts file or another
// search domain may still have the name then.
func Resolve[T any](domain, host string, lookup func(name string) (T, error)) (T, error) {
	if domain == "" || !strings.HasSuffix(host, ".svc") {
		return lookup(host)
	}
	result, err := lookup(host + "." + domain + ".")
	failure, isDNSError := errors.AsType[*net.DNSError](err)
	if isDNSError && failure.IsNotFound {
		return lookup(host)
	}
	return result, err
}

// LookupHost is net.Resolver.LookupHost for the pod's cluster domain.
func LookupHost(ctx context.Context, host string) ([]string, error) {
	return Resolve(Domain(), host, func(name string) ([]string, error) {
		return net.DefaultResolver.LookupHost(ctx, name)
	})
}

// Dial is net.Dialer.DialContext for the pod's cluster domain.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	return Resolve(Domain(), host, func(name string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(name, port))
	})
}
