package main

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// These patterns exclude "$", which a kubelet would expand in a pod's variables.
var (
	proxyURLPattern = regexp.MustCompile(`^https?://[-.:\[\]a-zA-Z0-9]+/?$`)
	noProxyPattern  = regexp.MustCompile(`^[-_.:/*\[\]a-zA-Z0-9]+$`)
)

// validateProxy checks --proxy-url and --no-proxy. Its errors don't quote the URL, which may hold a password.
func (o options) validateProxy() error {
	var errs []error
	isValidURL := proxyURLPattern.MatchString(o.proxyURL) && isPlainURL(o.proxyURL, "http", "https")
	if o.proxyURL != "" && !isValidURL {
		errs = append(errs, errors.New("--proxy-url must be an http or https URL without credentials or path, such as http://proxy.example.com:3128"))
	}
	if o.proxyURL == "" && len(o.noProxy) > 0 {
		errs = append(errs, errors.New("--no-proxy needs --proxy-url"))
	}
	for _, entry := range o.noProxy {
		if !noProxyPattern.MatchString(entry) {
			errs = append(errs, fmt.Errorf("--no-proxy: %q is no host name, domain, IP address or CIDR", entry))
		}
	}
	return errors.Join(errs...)
}

// podProxy returns the proxy of the members and Jobs.
//
// It depends on the flags, and never on the operator's own HTTPS_PROXY. A platform may inject that variable, and
// passing it on would restart every member.
func (o options) podProxy(clusterDomain string) resources.Proxy {
	proxy := resources.Proxy{URL: o.proxyURL, Bypass: o.noProxy}
	if clusterDomain != "" && clusterDomain != "cluster.local" {
		return proxy.Bypassing(".svc." + clusterDomain)
	}
	return proxy
}

// useProxy sends the operator's own requests through the proxy of --proxy-url, if the flag is set. It must run before
// the first request, because net/http reads the environment only once.
func useProxy(o options, clusterDomain, apiServer string) error {
	proxy := o.podProxy(clusterDomain).BypassingShortName(o.prometheusURL).BypassingShortName(o.jwksURL)
	proxy = proxy.Bypassing(hostOf(apiServer))
	for _, variable := range proxy.Variables() {
		if err := os.Setenv(variable.Name, variable.Value); err != nil {
			return fmt.Errorf("set %s: %w", variable.Name, err)
		}
	}
	return nil
}

// hostOf returns the host of a kubeconfig's server, which is a URL, or only a host and a port.
func hostOf(server string) string {
	parsed, err := url.Parse(server)
	if err != nil || parsed.Host == "" {
		return server
	}
	return parsed.Hostname()
}
