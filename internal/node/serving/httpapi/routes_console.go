package httpapi

import (
	"net/http"
	"slices"
	"strings"
)

const consolePath = "/console/"

// serveConsole serves the web console and the redirects to it. It reports whether
// the request was one of those. The console needs no permission, because it reads and
// writes the store through the API.
func (h *Handler) serveConsole(w http.ResponseWriter, r *http.Request) bool {
	if h.Console == nil {
		return false
	}
	if strings.HasPrefix(r.URL.Path, consolePath) {
		// The console sets its own policy, which allows its scripts.
		w.Header().Del("Content-Security-Policy")
		h.Console.ServeHTTP(w, r)
		return true
	}
	if (r.URL.Path != "/" && r.URL.Path != "/console") || !slices.Contains(readMethods, r.Method) {
		return false
	}
	// Redirect "/" only for browsers. API clients get the usual 404.
	if r.URL.Path == "/" && !prefers(r.Header["Accept"], "text/html", jsonMediaType) {
		return false
	}
	// A relative location also works behind a proxy that adds a path prefix.
	w.Header().Set("Location", consolePath[1:])
	w.WriteHeader(http.StatusFound)
	return true
}
