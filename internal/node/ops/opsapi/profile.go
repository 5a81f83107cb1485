package opsapi

import (
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// registerProfiles serves the profiles of net/http/pprof on loopback only, because they may reveal stored values
// and are expensive to collect.
func registerProfiles(mux *http.ServeMux) {
	for path, profile := range map[string]http.HandlerFunc{
		"/debug/pprof/":        pprof.Index,
		"/debug/pprof/cmdline": pprof.Cmdline,
		"/debug/pprof/profile": pprof.Profile,
		"/debug/pprof/symbol":  pprof.Symbol,
		"/debug/pprof/trace":   pprof.Trace,
	} {
		mux.HandleFunc(path, requireLoopback(allowMethods(readMethods, profile)))
	}
}

// requireLoopback is middleware that refuses requests from other machines. It also refuses host names other than
// localhost. Otherwise a web page could point its own name at loopback and read the response (DNS rebinding).
func requireLoopback(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		remote, err := netip.ParseAddrPort(r.RemoteAddr)
		if err != nil || !remote.Addr().Unmap().IsLoopback() || !isLoopbackHost(r.Host) {
			writeProblem(w, admin.Problem{
				Status: http.StatusForbidden,
				Code:   "loopback_only",
				Title:  "Profiles are served on loopback only",
				Detail: "connect to 127.0.0.1 on the node's machine, or use kubectl port-forward",
			})
			return
		}
		next(w, r)
	}
}

// isLoopbackHost reports whether a Host header is localhost or a loopback IP address.
func isLoopbackHost(hostport string) bool {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		host = strings.Trim(hostport, "[]")
	}
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || (err == nil && addr.Unmap().IsLoopback())
}
