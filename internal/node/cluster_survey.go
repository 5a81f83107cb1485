package node

import (
	"cmp"
	"context"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/conclave-dev/conclave/internal/node/httpapi"
	"github.com/conclave-dev/conclave/internal/node/memory"
	"github.com/conclave-dev/conclave/internal/node/peers"
	"github.com/conclave-dev/conclave/internal/node/staleness"
	"github.com/conclave-dev/conclave/internal/sizing"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

const (
	// surveyInterval is the time between two surveys of the members.
	surveyInterval = 5 * time.Second
	// surveyTimeout is how long a member may take to answer.
	surveyTimeout = 2 * time.Second
)

// report is a member's feature level, limits and usage.
type report struct {
	// maxLevel is the newest level that its program knows.
	maxLevel uint64
	// firstLevel is wire.Bootstrap.FirstFeatureLevel.
	firstLevel uint64
	limits     sizing.Limits
	// legacy is set if its program doesn't report limits.
	legacy bool

	version                          string
	appliedIndex                     uint64
	memoryUsedBytes, volumeUsedBytes int64
	purgedRevision                   uint64
	purgeDetail                      string
	staleCause                       string
	stalenessMillis                  uint64
	forked                           bool
	forkBackups                      []string
}

func reportOf(b *wire.Bootstrap) report {
	return report{
		maxLevel: max(b.MaxFeatureLevel, 1), firstLevel: b.FirstFeatureLevel, legacy: b.MaxFeatureLevel == 0,
		version: b.Version, appliedIndex: b.AppliedIndex, purgedRevision: b.PurgedRevision, purgeDetail: b.PurgeDetail,
		staleCause: b.StaleCause, stalenessMillis: b.StalenessMillis,
		forked: b.Forked, forkBackups: b.ForkBackups,
		memoryUsedBytes: int64(min(b.MemoryUsedBytes, math.MaxInt64)), volumeUsedBytes: int64(min(b.VolumeUsedBytes, math.MaxInt64)),
		limits: sizing.Limits{
			MemoryBytes: int64(min(b.MemoryBytes, math.MaxInt64)), VolumeBytes: int64(min(b.VolumeBytes, math.MaxInt64)),
		},
	}
}

// maxLevel returns the newest feature level that this node knows.
func (o *Options) maxLevel() uint64 { return cmp.Or(o.maxFeatureLevel, config.FeatureLevel) }

// surveyor exchanges reports with the other members.
type surveyor struct {
	options    *Options
	self       *raft.Member
	replicator *replicator
	network    *peers.Network
	purges     *purges
	staleness  func() staleness.Status
	// forkBackups returns the paths of this node's fork backups.
	forkBackups func() []string
	// bootstrap is set before the transport starts.
	bootstrap *bootstrap
	reports   reports
	dials     dialTimes
	// asked is the survey that clients are waiting for.
	asked singleflight.Group
}

func (s *surveyor) ownReport() report {
	return report{maxLevel: s.options.maxLevel(), limits: s.options.limits()}
}

// reports holds the latest report of each current member, so that a member's
// limits still count while it is down.
type reports struct {
	mu     sync.Mutex
	latest map[raft.MemberID]report
	// answered says whether a member answered the last survey that asked it.
	answered map[raft.MemberID]bool
}

// noteAnswers records which of the asked members were heard.
func (r *reports) noteAnswers(asked []raft.Member, heard map[raft.MemberID]report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.answered == nil {
		r.answered = map[raft.MemberID]bool{}
	}
	for _, m := range asked {
		_, r.answered[m.ID] = heard[m.ID]
	}
}

// of returns a member's latest report. reachable is nil until a survey has asked it.
func (r *reports) of(id raft.MemberID) (latest report, reachable *bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if answered, asked := r.answered[id]; asked {
		reachable = &answered
	}
	return r.latest[id], reachable
}

// merge adds news, forgets former members and returns a copy of the result.
func (r *reports) merge(members []raft.Member, news map[raft.MemberID]report) map[raft.MemberID]report {
	r.mu.Lock()
	defer r.mu.Unlock()
	merged := map[raft.MemberID]report{}
	maps.Copy(merged, r.latest)
	maps.Copy(merged, news)
	maps.DeleteFunc(merged, func(id raft.MemberID, _ report) bool { return !lists(members, id) })
	maps.DeleteFunc(r.answered, func(id raft.MemberID, _ bool) bool { return !lists(members, id) })
	r.latest = merged
	return maps.Clone(merged)
}

// survey asks members for their reports and returns those that arrive in time.
func (s *surveyor) survey(parent context.Context, members []raft.Member) map[raft.MemberID]report {
	ctx, cancel := context.WithTimeout(parent, surveyTimeout)
	defer cancel()
	own := s.presentation()
	answers := make([]wire.Bootstrap, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		if m.ID == s.self.ID {
			answers[i] = own
			continue
		}
		// An error leaves the answer empty, and the member counts as unheard.
		asking.Go(func() { answers[i], _ = s.requestReport(ctx, m, own) })
	}
	asking.Wait()
	heard := map[raft.MemberID]report{}
	for i, m := range members {
		if answers[i].MemberID == m.ID {
			heard[m.ID] = reportOf(&answers[i])
		}
	}
	s.reports.merge(s.replicator.members(), heard)
	// A caller that gives up says nothing about the members.
	if parent.Err() == nil {
		s.reports.noteAnswers(members, heard)
	}
	return heard
}

// surveyNow implements httpapi.Options.Survey. Concurrent callers share one survey.
func (s *surveyor) surveyNow(ctx context.Context) {
	_, _, _ = s.asked.Do("", func() (any, error) { return s.survey(context.WithoutCancel(ctx), s.replicator.members()), nil })
}

// smallest returns the smallest memory and volume that members last reported.
func (s *surveyor) smallest() sizing.Limits {
	limits := s.options.limits()
	for _, r := range s.reports.merge(s.replicator.members(), nil) {
		limits = limits.Min(r.limits)
	}
	return limits
}

// describeUsage adds the node's version and usage to its survey frame.
func (s *surveyor) describeUsage(b *wire.Bootstrap) {
	size, free := s.options.volume()
	b.Version, b.MemoryUsedBytes, b.VolumeUsedBytes = s.options.Version, uint64(memory.Used()), uint64(max(size-free, 0))
	if running := s.replicator.replica.Load(); running != nil {
		b.AppliedIndex = uint64(running.Applied())
		b.PurgedRevision, b.PurgeDetail = s.purges.report()
		status := s.staleness()
		b.StaleCause = status.Cause
		b.StalenessMillis = uint64(status.Age.Milliseconds())
		b.Forked = running.Parked() == raft.ParkForked
		b.ForkBackups = s.forkBackups()
	}
}

// describeMembers adds each member's latest report. It waits for no peer.
func (s *surveyor) describeMembers(members []httpapi.ClusterMember) {
	ids := map[string]raft.MemberID{}
	for _, m := range s.replicator.members() {
		ids[m.ID.String()] = m.ID
	}
	for i := range members {
		m := &members[i]
		r, reachable := s.reports.of(ids[m.MemberID])
		if ids[m.MemberID] == s.self.ID {
			own, yes := s.presentation(), true
			r, reachable = reportOf(&own), &yes
		}
		m.Reachable, m.Version, m.AppliedIndex = reachable, r.version, r.appliedIndex
		m.MemoryBytes, m.MemoryLimitBytes = r.memoryUsedBytes, r.limits.MemoryBytes
		m.DiskBytes, m.DiskLimitBytes = r.volumeUsedBytes, r.limits.VolumeBytes
		m.Stale = r.staleCause != ""
		m.StaleCause = r.staleCause
		m.StalenessMillis = r.stalenessMillis
		m.Forked = r.forked
		m.ForkBackups = r.forkBackups
	}
}

// presentation returns this node's survey frame. After the bootstrap, it lists the members
// of the active configuration, which is empty while the node waits to be added.
func (s *surveyor) presentation() wire.Bootstrap {
	b := s.bootstrap.present()
	if !b.Initialized {
		return b
	}
	s.describeUsage(&b)
	b.Members = nil
	if running := s.replicator.replica.Load(); running != nil {
		b.Members = running.Membership().Membership.Members
	}
	return b
}

// answer implements transport.Options.Bootstrap.
func (s *surveyor) answer(_ context.Context, b wire.Bootstrap) wire.Bootstrap {
	s.bootstrap.meet(b)
	return s.presentation()
}

// othersLack reports whether the other members' configurations lack this member. An
// answer counts only if its sender lists itself. A lagging sender may have an old
// configuration, so one answer that lists this member outweighs all others.
func (s *surveyor) othersLack(ctx context.Context, mine *raft.Membership) bool {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	var lacking, having atomic.Bool
	var asking sync.WaitGroup
	for _, m := range mine.Members {
		if m.ID == s.self.ID {
			continue
		}
		asking.Go(func() {
			answer, err := s.network.Transport.Announce(ctx, m.Name, m.Address, s.presentation())
			if err != nil || answer.MemberID != m.ID || !lists(answer.Members, m.ID) {
				return
			}
			if lists(answer.Members, s.self.ID) {
				having.Store(true)
			} else {
				lacking.Store(true)
			}
		})
	}
	asking.Wait()
	return lacking.Load() && !having.Load()
}
