//go:build linux

package main

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// A probe holds the timing of a kubelet's probe.
type probe struct {
	period           time.Duration
	timeout          time.Duration
	failureThreshold int
}

// Every system gets the probes of the operator's pods. TestPodSettingsMatchOperator compares them.
var (
	startupProbe   = probe{period: time.Second, timeout: 5 * time.Second, failureThreshold: 300}
	livenessProbe  = probe{period: 10 * time.Second, timeout: 5 * time.Second, failureThreshold: 6}
	readinessProbe = probe{period: 2 * time.Second, timeout: 2 * time.Second, failureThreshold: 3}
)

const (
	// gracePeriod is the time from SIGTERM to SIGKILL.
	gracePeriod = 30 * time.Second
	// drainPeriod is how long a deleted pod keeps serving.
	drainPeriod = 5 * time.Second
)

// A member simulates one pod and its kubelet.
type member struct {
	lab  *lab
	name string
	ip   string
	// namespace is the pod's network namespace.
	namespace string
	// volume is the directory of its data.
	volume string
	// program is the path of its server.
	program string
	// cgroup limits its CPU time. It is nil outside of a scene.
	cgroup *cpuCgroup
	// exits counts how often its process has exited.
	exits   atomic.Int64
	process atomic.Pointer[process]
	// ready is the pod's Ready condition.
	ready atomic.Bool
	// down keeps the kubelet from restarting the process and from marking the pod ready.
	down atomic.Bool
	// excluded is set while the operator keeps the pod out of the Service.
	excluded atomic.Bool
	// hostLost is set while the pod's host is gone, so that probes have no effect.
	hostLost atomic.Bool
}

func (m *member) address(port string) string {
	return m.ip + ":" + port
}

func (m *member) url(port string) string {
	return "http://" + m.address(port)
}

func (m *member) setReady(ready bool) {
	wasReady := m.ready.Swap(ready)
	if wasReady == ready {
		return
	}
	if ready {
		m.lab.logEvent(m, "ready")
	} else {
		m.lab.logEvent(m, "unready")
	}
	m.lab.service.podChanged(m)
}

// supervise keeps the process running until ctx ends, with a kubelet's backoff between restarts.
func (m *member) supervise(ctx context.Context) {
	backoff := time.Second
	for ctx.Err() == nil {
		m.runContainer(ctx)
		m.exits.Add(1)
		m.lab.logEvent(m, "exited")
		m.setReady(false)
		if !m.down.Load() {
			sleep(ctx, backoff)
			// The delays are 1 s, 10 s, 20 s, 40 s and so on.
			backoff = max(2*backoff, 10*time.Second)
		}
		for m.down.Load() && ctx.Err() == nil {
			sleep(ctx, 100*time.Millisecond)
		}
	}
}

// runContainer starts the process, and probes it until it exits or ctx ends.
func (m *member) runContainer(ctx context.Context) {
	command := append([]string{"ip", "netns", "exec", m.namespace}, m.lab.system.command(m)...)
	p, err := m.lab.start(m.name, command...)
	if err != nil {
		m.lab.abort(err)
		return
	}
	m.process.Store(p)
	if m.cgroup != nil {
		if err := m.cgroup.add(p.Pid); err != nil {
			m.lab.abort(err)
			return
		}
	}
	ctx, stopProbes := context.WithCancel(ctx)
	defer stopProbes()
	go m.runProbes(ctx, p)
	select {
	case <-p.exited:
	case <-ctx.Done():
	}
}

// runProbes runs the startup probe until it passes, and then the liveness and readiness probes until ctx ends.
func (m *member) runProbes(ctx context.Context, p *process) {
	restart := func() {
		m.lab.logEvent(m, "failed its liveness probe")
		p.terminate(ctx)
	}
	system := m.lab.system

	// The startup probe's first success cancels its own context, which ends it.
	startupCtx, endStartup := context.WithCancel(ctx)
	defer endStartup()
	m.runProbe(startupCtx, startupProbe, system.isLive, endStartup, restart)

	doNothing := func() {}
	go m.runProbe(ctx, livenessProbe, system.isLive, doNothing, restart)

	markReady := func() { m.setReady(true) }
	markUnready := func() { m.setReady(false) }
	m.runProbe(ctx, readinessProbe, system.isReady, markReady, markUnready)
}

// runProbe repeats a check until ctx ends. It calls onFailure once the failures in a row reach the threshold.
func (m *member) runProbe(ctx context.Context, p probe, check memberCheck, onSuccess, onFailure func()) {
	client := newClient(kubeletIP, p.timeout)
	failures := 0
	sleep(ctx, rand.N(p.period))
	every(ctx, p.period, func() {
		passed := check(ctx, client, m)
		if m.hostLost.Load() || m.down.Load() || ctx.Err() != nil {
			return
		}
		if passed {
			failures = 0
			onSuccess()
			return
		}
		failures++
		if failures >= p.failureThreshold {
			onFailure()
		}
	})
}
