package httpapi

import (
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
)

// hostAllowlist holds the host names that clients may use. Comparisons ignore the letter case, the port and a
// trailing dot.
type hostAllowlist struct {
	names map[string]bool
	// prefixes holds the patterns "name.*" without the star.
	prefixes []string
}

// newHostAllowlist parses the patterns of Options.Hosts.
func newHostAllowlist(patterns []string) hostAllowlist {
	h := hostAllowlist{names: map[string]bool{"localhost": true}}
	for _, pattern := range patterns {
		pattern = strings.ToLower(pattern)
		if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
			h.prefixes = append(h.prefixes, prefix)
		} else {
			h.names[strings.TrimSuffix(pattern, ".")] = true
		}
	}
	return h
}

// allow reports whether a Host header names this server. IP addresses are always allowed, because DNS rebinding
// needs a name that the attacker controls.
func (h hostAllowlist) allow(host string) bool {
	name := host
	if strings.LastIndexByte(host, ':') >= 0 {
		if without, _, err := net.SplitHostPort(host); err == nil {
			name = without
		}
	}
	name = strings.TrimSuffix(strings.TrimPrefix(name, "["), "]")
	// Try the name as it was sent, before the cost of normalizing it.
	if h.names[name] {
		return true
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return true
	}
	name = strings.TrimSuffix(strings.ToLower(name), ".")
	if h.names[name] {
		return true
	}
	for _, prefix := range h.prefixes {
		if strings.HasPrefix(name, prefix) && len(name) > len(prefix) {
			return true
		}
	}
	return false
}

// crossOriginError explains a refused write from a browser. Over plain HTTP, browsers omit
// Sec-Fetch-Site, so Origin must equal Host. A proxy that rewrites Host breaks that.
func crossOriginError(r *http.Request, cause error) error {
	if r.Header.Get("Sec-Fetch-Site") != "" {
		return problem.CrossOrigin.Because("a web page of another origin sent the request: %v", cause)
	}
	return problem.CrossOrigin.Because("the page's origin %.100q differs from the request's host %.100q. If a proxy serves the console, "+
		"make it pass the host on (nginx: proxy_set_header Host $http_host;) and add that name to the node's --hosts",
		r.Header.Get("Origin"), r.Host)
}
