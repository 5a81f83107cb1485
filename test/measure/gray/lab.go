//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// setupTimeout limits each wait before the fault.
	setupTimeout = time.Minute
	// warmUp lets the readers connect and receive values before the fault.
	warmUp = 4 * time.Second
	// coolDown lets every request end that began during the fault.
	coolDown = requestTimeout + time.Second
	// returnTimeout limits the further wait for members to return to the Service. It exceeds the longest
	// time for which a member of Conclave delays its readiness.
	returnTimeout = 75 * time.Second
)

// A lab is the running state of one trial: a cluster, its readers and one fault.
type lab struct {
	trial   trial
	system  system
	service *service
	members []*member
	readers []*reader
	// reference records when each value of the counter that the readers follow was written.
	reference referenceLog
	// victim is the member that the fault hits.
	victim *member
	// dataDir is a tmpfs with the members' volumes.
	dataDir       string
	operatorToken string
	// abort ends the trial without a result, when the harness itself has failed.
	abort context.CancelCauseFunc
	// healSteps undo the fault, and cleanups run after the processes have ended. Only run's goroutine uses them.
	healSteps []func() error
	cleanups  []func() error

	// mu guards the fields below.
	mu         sync.Mutex
	faultStart time.Time
	events     []string
	processes  []*process
}

func newLab(t trial) *lab {
	l := &lab{trial: t}
	l.system = newSystem(l)
	l.service = &service{lab: l, endpoints: map[*member]bool{}}
	for i, name := range t.memberNames() {
		m := &member{
			lab:       l,
			name:      name,
			ip:        memberIP(i),
			namespace: memberNamespace(t.Namespace, name),
			program:   t.Program,
		}
		l.members = append(l.members, m)
	}
	return l
}

// close removes the trial's processes, mounts and directories. It undoes the fault first, because a process that
// waits for a frozen disk can't be killed. A step that fails must not stop the others.
func (l *lab) close() {
	_ = l.heal()
	l.mu.Lock()
	processes := l.processes
	l.mu.Unlock()
	for _, p := range processes {
		_ = p.Kill()
		<-p.exited
	}
	for _, cleanup := range slices.Backward(l.cleanups) {
		_ = cleanup()
	}
}

// run starts the cluster, applies the fault or runs the scene, and returns the measurements.
func (l *lab) run(ctx context.Context) (*result, error) {
	var kubelets sync.WaitGroup
	defer kubelets.Wait()
	ctx, l.abort = context.WithCancelCause(ctx)
	defer l.abort(nil)
	version, err := programVersion(ctx, l.trial.Program)
	if err != nil {
		return nil, err
	}
	if err := l.makeVolumes(); err != nil {
		return nil, err
	}
	if err := l.makeOperatorToken(); err != nil {
		return nil, err
	}
	if l.trial.Scene != nil {
		if err := l.prepareScene(); err != nil {
			return nil, err
		}
	}
	for _, m := range l.members {
		kubelets.Go(func() { m.supervise(ctx) })
	}
	r := &result{trial: l.trial, Version: version}
	if l.trial.Scene != nil {
		err := l.runScene(ctx, r)
		// After Ctrl-C, the scene's own error would only mislead.
		return r, cmp.Or(context.Cause(ctx), err)
	}
	if err := l.setUp(ctx); err != nil {
		return nil, fmt.Errorf("%w: %w", errSetup, errors.Join(err, context.Cause(ctx)))
	}
	r.Victim = l.victim.name
	if err := l.measure(ctx, r); err != nil {
		return nil, err
	}
	return r, context.Cause(ctx)
}

// setUp waits for the cluster, chooses the victim, and starts the readers. Meanwhile the Service routes only to
// the victim, so that the fault affects every reader that keeps its connection.
func (l *lab) setUp(ctx context.Context) error {
	if !await(ctx, setupTimeout, l.service.hasAllMembers) {
		return fmt.Errorf("the members %v didn't become ready", l.service.outside())
	}
	leader, err := l.findLeader(ctx)
	if err != nil {
		return err
	}
	l.victim = leader
	if l.trial.Role == followerRole {
		l.victim = l.peersOf(leader)[0]
	}
	l.service.pin(l.victim)
	defer l.service.pin(nil)
	if l.trial.Operator {
		go l.runOperator(ctx)
	}
	go l.writeReference(ctx)
	if !await(ctx, setupTimeout, l.reference.hasValue) {
		return errors.New("no write succeeded")
	}
	if err := l.startReaders(ctx); err != nil {
		return err
	}
	leader, err = l.findLeader(ctx)
	if err != nil {
		return err
	}
	victimLeads := leader == l.victim
	victimShouldLead := l.trial.Role == leaderRole
	if victimLeads != victimShouldLead && l.trial.Fault != noFault {
		return errors.New("the leader changed before the fault; lower -parallel, or use an idle machine")
	}
	return nil
}

func (l *lab) startReaders(ctx context.Context) error {
	readers, err := l.system.readers(ctx)
	if err != nil {
		return err
	}
	l.readers = readers
	for _, r := range readers {
		r.lab = l
		go r.run(ctx)
	}
	// The random part keeps the fault from always starting in the same phase of the probes and writes.
	sleep(ctx, warmUp+rand.N(readinessProbe.period))
	for _, r := range readers {
		if !await(ctx, setupTimeout, r.hasStarted) {
			return fmt.Errorf("the reader %q got no value before the fault", r.name)
		}
	}
	return nil
}

// measure applies the fault, waits for the recovery, and fills in the result.
func (l *lab) measure(ctx context.Context, r *result) error {
	var recorder *historyRecorder
	if s, isConclave := l.system.(conclave); isConclave {
		recorder = startHistory(ctx, l)
		go s.saveDiagnostics(ctx)
	}
	l.watchElections(ctx)
	samples := startSampler(ctx, l)
	if err := l.holdFault(ctx); err != nil {
		return fmt.Errorf("apply the fault: %w", err)
	}
	r.OutsideAtHeal = l.service.outside()
	r.LoadAverage = loadAverage()
	if err := l.heal(); err != nil {
		return fmt.Errorf("undo the fault: %w", err)
	}
	sleep(ctx, coolDown)
	for _, reader := range l.readers {
		r.Readers = append(r.Readers, reader.statistics())
	}
	if !await(ctx, returnTimeout, l.service.hasAllMembers) {
		r.NeverReturned = l.service.outside()
	}
	samples.stop()
	r.Jitter = samples.jitter
	r.TimeOutside = samples.timeOutside
	if recorder != nil {
		r.History = recorder.finish(ctx)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r.FaultStart = l.faultStart
	r.Events = slices.Clone(l.events)
	return nil
}

// holdFault applies the fault, and returns when its time is over.
func (l *lab) holdFault(ctx context.Context) error {
	l.markFaultStart()
	ctx, cancel := context.WithTimeout(ctx, l.trial.Duration)
	defer cancel()
	if err := l.trial.fault().apply(ctx, l); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

func (l *lab) markFaultStart() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faultStart = time.Now()
}

// onHeal registers a step that undoes the fault.
func (l *lab) onHeal(step func() error) {
	l.healSteps = append(l.healSteps, step)
}

func (l *lab) heal() error {
	var err error
	for _, step := range l.healSteps {
		err = errors.Join(err, step())
	}
	l.healSteps = nil
	return err
}

// removeOnClose registers the removal of an empty directory.
func (l *lab) removeOnClose(dir string) {
	l.cleanups = append(l.cleanups, func() error { return os.Remove(dir) })
}

func (l *lab) unmountOnClose(dir string) {
	l.cleanups = append(l.cleanups, func() error { return syscall.Unmount(dir, syscall.MNT_DETACH) })
}

// findLeader waits for a member that calls itself the leader.
func (l *lab) findLeader(ctx context.Context) (*member, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	client := newClient(kubeletIP, 2*time.Second)
	for {
		for _, m := range l.members {
			if l.system.isLeader(ctx, client, m) {
				return m, nil
			}
		}
		if !sleep(ctx, 300*time.Millisecond) {
			return nil, errors.New("the cluster has no leader")
		}
	}
}

func (l *lab) peersOf(m *member) []*member {
	return slices.DeleteFunc(slices.Clone(l.members), func(other *member) bool { return other == m })
}

// logEvent records what happened to a member, once the fault has started.
func (l *lab) logEvent(m *member, event string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.faultStart.IsZero() {
		return
	}
	l.events = append(l.events, fmt.Sprintf("%.1fs %s %s", time.Since(l.faultStart).Seconds(), m.name, event))
}

// faultOffset returns the time from the fault's start to a moment, and whether the fault was active at that
// moment.
func (l *lab) faultOffset(moment time.Time) (offset time.Duration, during bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.faultStart.IsZero() {
		return 0, false
	}
	offset = moment.Sub(l.faultStart)
	return offset, offset >= 0 && offset < l.trial.Duration
}
