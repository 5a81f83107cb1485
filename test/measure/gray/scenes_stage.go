//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"
)

// staleLogMessage is the message that a member of Conclave logs when it turns stale.
const staleLogMessage = "this member is stale"

// A stage is the running state of one scene: a lab, and the clients that overload it.
type stage struct {
	*lab
	setup *sceneSetup
	store sceneSystem
	fleet *fleet
	// baseline is the one member that runs the baseline, or nil.
	baseline *member
	// staleBefore holds each member's reports of staleness from before the scene began.
	staleBefore map[*member]int64
	timeline    *timeline
}

// prepareScene gives the members what they need before they start: certificates, cgroups and programs.
func (l *lab) prepareScene() error {
	syscall.CloseOnExec(inheritedHierarchyFD)
	// The fleet, the probes and the operator run in this process. Its cgroup has no quota, and the members' weight.
	clients := cpuCgroup{dir: filepath.Join(inheritedHierarchy, l.trial.Namespace)}
	if err := clients.add(os.Getpid()); err != nil {
		return err
	}
	// The fleet's garbage collections would otherwise take CPU time from the members.
	debug.SetGCPercent(400)
	for _, m := range l.members {
		cgroup, err := newCPUCgroup(inheritedHierarchy, m.namespace)
		if err != nil {
			return err
		}
		m.cgroup = cgroup
		l.cleanups = append(l.cleanups, cgroup.remove)
		// A throttled process takes long to exit.
		l.onHeal(func() error { return cgroup.setQuota(noQuota) })
	}
	if l.trial.Scene.Mixed != "" {
		l.members[0].program = l.trial.Scene.BaselineProgram
	}
	return l.issueCertificates()
}

// runScene waits for the cluster, runs the trial's scene, and fills in the result.
func (l *lab) runScene(ctx context.Context, r *result) error {
	s, err := newStage(l)
	if err != nil {
		return err
	}
	defer s.timeline.close()
	if err := s.setUp(ctx, r); err != nil {
		return fmt.Errorf("%w: %w", errSetup, err)
	}
	exitsBefore := s.exits()
	samples := startSampler(ctx, l)
	r.Counts, err = s.setup.scene().play(ctx, s)
	samples.stop()
	if err != nil {
		return err
	}
	r.Counts[exitsCount] = s.exits() - exitsBefore
	r.Jitter = samples.jitter
	r.TimeOutside = samples.timeOutside
	r.LoadAverage = loadAverage()
	l.mu.Lock()
	defer l.mu.Unlock()
	r.FaultStart = l.faultStart
	r.Events = slices.Clone(l.events)
	return nil
}

func newStage(l *lab) (*stage, error) {
	store, ok := l.system.(sceneSystem)
	if !ok {
		return nil, fmt.Errorf("%s can't play a scene", l.trial.System)
	}
	s := &stage{lab: l, setup: l.trial.Scene, store: store, staleBefore: map[*member]int64{}}
	if s.setup.Mixed != "" {
		s.baseline = l.members[0]
	}
	roots, err := l.loadCA()
	if err != nil {
		return nil, err
	}
	s.fleet = newFleet(l, store, roots)
	s.timeline, err = newTimeline(s)
	return s, err
}

// setUp waits for the cluster, starts the operator and the fleet, and chooses the victim.
func (s *stage) setUp(ctx context.Context, r *result) error {
	if err := s.awaitCluster(ctx); err != nil {
		return err
	}
	if s.setup.Mixed == mixedCut {
		if err := s.makeFollower(ctx, s.baseline); err != nil {
			return err
		}
	}
	if s.trial.Operator {
		go s.runOperator(ctx)
	}
	played := s.setup.scene()
	if !played.soleMember && !played.slowsMember {
		if err := s.fleet.start(ctx, s.setup.LongPolls); err != nil {
			return err
		}
	}
	leader, err := s.findLeader(ctx)
	if err != nil {
		return err
	}
	r.Leader = leader.name
	if !played.cutsMember && !played.slowsMember {
		return nil
	}
	// The baseline is the first member, so the last follower never runs it.
	followers := s.peersOf(leader)
	s.victim = followers[len(followers)-1]
	if s.setup.Mixed == mixedCut {
		s.victim = s.baseline
	}
	if s.victim == leader {
		return errors.New("the member to cut off became the leader; use an idle machine")
	}
	r.Victim = s.victim.name
	return nil
}

// awaitCluster waits until all members are in the Service, and the fleet's keys exist.
func (s *stage) awaitCluster(ctx context.Context) error {
	if !await(ctx, setupTimeout, s.service.hasAllMembers) {
		return fmt.Errorf("the members %v didn't become ready", s.service.outside())
	}
	client := newClient(kubeletIP, 2*time.Second)
	keys := []string{unwatchedKey}
	for i := range watchedKeys {
		keys = append(keys, watchedKey(i))
	}
	for _, key := range keys {
		write := func() bool { return s.store.put(ctx, client, s.members[0].url(clientPort), key, "1") == nil }
		if !await(ctx, setupTimeout, write) {
			return errors.New("no write succeeded")
		}
	}
	return nil
}

// makeFollower restarts a member if it leads, and keeps it down until another member has been elected.
func (s *stage) makeFollower(ctx context.Context, m *member) error {
	leader, err := s.findLeader(ctx)
	if err != nil || leader != m {
		return err
	}
	m.down.Store(true)
	p := m.process.Load()
	if err := p.Kill(); err != nil {
		return err
	}
	<-p.exited
	if _, err := s.findLeader(ctx); err != nil {
		return err
	}
	sleep(ctx, propagationDelay) // The Service must have noticed the exit.
	m.down.Store(false)
	return s.awaitCluster(ctx)
}

// begin starts the scene's clock and timeline, and sets the first quota.
func (s *stage) begin(ctx context.Context, millicores float64) error {
	for _, m := range s.members {
		s.staleBefore[m] = s.staleReports(m)
	}
	s.fleet.resetCounts()
	s.markFaultStart()
	go s.timeline.run(ctx)
	return s.setQuota(millicores)
}

// setQuota gives each member a CPU quota, scaled to the machine and by -cpu.
func (s *stage) setQuota(millicores float64) error {
	millicores *= s.setup.quotaFactor()
	s.timeline.printf("each member has %.0f millicores", millicores)
	for _, m := range s.members {
		if err := m.cgroup.setQuota(millicores); err != nil {
			return err
		}
	}
	return nil
}

func (s *stage) exits() int64 {
	var sum int64
	for _, m := range s.members {
		sum += m.exits.Load()
	}
	return sum
}

// staleReports counts the lines in which a member has logged its staleness since the scene began.
func (s *stage) staleReports(m *member) int64 {
	log, _ := os.ReadFile(filepath.Join(s.trial.Dir, m.name+".log")) // Without a log, the scene counts as too mild.
	return int64(strings.Count(string(log), staleLogMessage)) - s.staleBefore[m]
}

// fleetCounts returns the counts that the scenes with a fleet share. The victim's counts are left out. The limits
// apply to the build under test, so a member that runs the baseline has counts of its own.
func (s *stage) fleetCounts(gets, puts *tally) counts {
	total := counts{redialsCount: s.fleet.dials.Load()}
	// A request that found no endpoint has the member nil.
	for _, m := range append(slices.Clone(s.members), nil) {
		if m != nil && m == s.victim {
			continue
		}
		suffix := ""
		if m != nil && m == s.baseline {
			suffix = atBaseline
		}
		total[getsCount] += gets.sent[m]
		total[putsCount] += puts.sent[m]
		total[failedGetsCount+suffix] += gets.failed[m]
		total[failedPutsCount+suffix] += puts.failed[m]
		if m != nil {
			total[endedCount+suffix] += s.fleet.at[m].ended.Load()
			total[staleCount+suffix] += s.staleReports(m)
		}
	}
	return total
}

// secondsUntil returns how long a condition took to become true, or never if that took longer than the timeout.
func secondsUntil(ctx context.Context, timeout time.Duration, condition func() bool) int64 {
	start := time.Now()
	if !await(ctx, timeout, condition) {
		return never
	}
	return int64(time.Since(start).Round(time.Second) / time.Second)
}
