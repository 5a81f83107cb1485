package agent

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
)

// A sidecar learns of a drain from a command in its own pod. A preStop hook of type httpGet would need a route that
// any pod could call to mute a reader.

// handleLeave serves PUT /leave. The port has no authentication, and rollouts ignore the health of a leaving
// reader. So the request must be local: its source address must equal its destination address.
func (s *status) handleLeave(w http.ResponseWriter, r *http.Request) {
	caller, _, _ := net.SplitHostPort(r.RemoteAddr)
	own, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if own == nil || !own.IP.Equal(net.ParseIP(caller)) {
		http.Error(w, "only the agent's own pod or host may ask this", http.StatusForbidden)
		return
	}
	s.log.Info("leaving: the agent keeps delivering, but reports no verdicts until it restarts")
	s.update(func() { s.Leaving = true })
	s.leave()
	w.WriteHeader(http.StatusNoContent)
}

// Leave notifies the agent whose --status is address that its program is about to stop.
func Leave(ctx context.Context, address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}
	if net.ParseIP(host).IsUnspecified() {
		host = ""
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPut,
		"http://"+net.JoinHostPort(cmp.Or(host, "127.0.0.1"), port)+"/leave", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		return fmt.Errorf("it answered with status %d", response.StatusCode)
	}
	return nil
}
