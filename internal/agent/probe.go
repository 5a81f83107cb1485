package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
)

// probeFailuresMax is the number of consecutive failed probes that reject a document.
const probeFailuresMax = 3

// health holds the probe results since the program last got a document.
type health struct {
	since time.Time
	// passed is set once a probe has succeeded.
	passed bool
	// failures counts the consecutive failed probes.
	failures int
	// due fires when the next probe should start.
	due <-chan time.Time
	// result delivers the result of the running probe.
	result chan error
}

// resetHealth discards earlier probe results, and schedules the first probe. Without --probe, a program that the
// agent runs counts as healthy after startupTime. If the agent runs no program either, there is nothing to
// observe, and the health check passes at once.
func (a *Agent) resetHealth() {
	a.health = health{since: time.Now(), due: time.After(startupTime)}
	if a.options.Probe == "" && len(a.options.Program) == 0 {
		a.health = health{passed: true}
	}
}

// announceReady signals readiness to systemd and on /readyz, once, so that dependent services can start.
//
// A program that the agent runs must first be healthy. Any other program may be waiting for the agent, so then
// the agent is ready as soon as it has written the file.
func (a *Agent) announceReady() {
	ownProgram := len(a.options.Program) > 0
	if a.announced || (ownProgram && !a.health.passed) {
		return
	}
	a.announced = true
	a.status.update(func() { a.status.Ready = true })
	httpserver.NotifyReady(a.log)
}

// startProbe runs one probe in the background. The main loop passes its result to finishProbe.
func (a *Agent) startProbe(ctx context.Context) {
	if a.options.Probe == "" {
		a.health = health{passed: true}
		return
	}
	result := make(chan error, 1)
	a.health.due = nil
	a.health.result = result
	go func() { result <- probe(ctx, a.options.Probe, a.options.Timeout) }()
}

// finishProbe records a probe's result. Until a probe has passed, failures within --probe-grace don't count.
func (a *Agent) finishProbe(err error) {
	h := &a.health
	h.due = time.After(a.options.ProbeInterval)
	h.result = nil
	switch {
	case err == nil:
		h.passed = true
		h.failures = 0
	case h.passed || time.Since(h.since) >= a.options.ProbeGrace:
		h.failures++
	}
	if err == nil || h.failures >= probeFailuresMax {
		a.status.report("probe", err)
	}
}

// probe sends a GET request, and succeeds on a status from 200 to 399, like a kubelet's probe. It uses no proxy
// and follows no redirect.
func probe(ctx context.Context, address string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	// Like the kubelet, verify no certificate: a program's certificate seldom names the probed address, and the
	// probe sends no credentials.
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("--probe: %w", err)
	}
	_ = response.Body.Close() // The body isn't logged, because it may quote configuration values.
	if response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("--probe got status %d", response.StatusCode)
	}
	return nil
}

func (o *Options) checkProbe() error {
	if o.Probe == "" {
		return nil
	}
	if !isProbeURL(o.Probe) {
		return errors.New("--probe must be an http:// or https:// URL without a password, such as http://127.0.0.1:8080/healthz")
	}
	if o.ProbeInterval <= 0 || o.ProbeGrace < 0 {
		return errors.New("--probe-interval must be positive, and --probe-grace can't be negative")
	}
	return nil
}

func isProbeURL(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Host != "" && u.User == nil
}
