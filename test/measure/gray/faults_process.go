//go:build linux

package main

import (
	"context"
	"syscall"
	"time"
)

// These faults kill, suspend or restart processes. The victim is the member that was chosen for the fault. A
// simulated kubelet restarts a member's process unless member.down is set. onHeal registers a step that runs
// when the fault ends.

func killVictim(_ context.Context, l *lab) error {
	return l.kill(l.victim)
}

func killPeers(_ context.Context, l *lab) error {
	return l.kill(l.peersOf(l.victim)...)
}

// kill ends the members' processes, and keeps them down until the fault ends.
func (l *lab) kill(members ...*member) error {
	for _, m := range members {
		m.down.Store(true)
		l.onHeal(func() error {
			m.down.Store(false)
			return nil
		})
		if err := m.process.Load().Kill(); err != nil {
			return err
		}
	}
	return nil
}

func stopVictim(_ context.Context, l *lab) error {
	p := l.victim.process.Load()
	l.onHeal(func() error {
		_ = p.Signal(syscall.SIGCONT) // The liveness probe may have killed the process.
		return nil
	})
	return p.Signal(syscall.SIGSTOP)
}

// rollingRestart does a rolling restart, as far as the fault's duration allows.
func rollingRestart(ctx context.Context, l *lab) error {
	const (
		podCreationTime = 2 * time.Second
		pauseAfterReady = 2 * time.Second
	)
	leader, err := l.findLeader(ctx)
	if err != nil {
		return err
	}
	// Conclave keeps serving for drainPeriod after SIGTERM. The other systems get the same time before the
	// signal.
	_, drainsItself := l.system.(conclave)
	for _, m := range append(l.peersOf(leader), leader) {
		m.down.Store(true)
		m.setReady(false)
		if !drainsItself {
			sleep(ctx, drainPeriod) // This simulates a preStop hook.
		}
		m.process.Load().terminate(ctx)
		sleep(ctx, podCreationTime)
		m.down.Store(false)
		await(ctx, l.trial.Duration, m.ready.Load)
		if !sleep(ctx, pauseAfterReady) {
			break
		}
	}
	return nil
}
