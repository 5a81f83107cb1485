package driver

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	callProgress callKind = 16
	callPass     callKind = 17
	callPending  callKind = 18
)

const (
	// lookInterval is the time between two looks for a rollout whose decision is due.
	lookInterval = 200 * time.Millisecond
	// compareBudget limits the renders of one round, so that they can't delay a withdrawal for long.
	compareBudget = 500 * time.Millisecond
)

// rollouts moves the channels while this member leads.
type rollouts struct {
	store        *config.Store
	readers      *readers
	calls        *leaderCalls
	logger       *slog.Logger
	renderer     Renderer
	writeTimeout time.Duration

	mu sync.Mutex
	// running holds the rollouts by their starting revision. It is empty on a follower.
	running map[uint64]*runningRollout
}

// runningRollout is the leader's memory of a rollout.
type runningRollout struct {
	// Only the loop uses these.
	timers  rollout.Timers
	effects map[readertable.Request]rollout.Effect
	// due is the time of the next decision. reverts is nil before the first.
	due     time.Time
	reverts *bool

	// rollouts.mu guards these.
	passes   map[string]rollout.Pass
	progress *rollout.Progress
}

func newRollouts(o *Options, calls *leaderCalls, readers *readers) *rollouts {
	r := &rollouts{
		store: o.Store, readers: readers, calls: calls, logger: o.Logger, renderer: o.Renderer,
		writeTimeout: o.WriteTimeout, running: map[uint64]*runningRollout{},
	}
	handleCall(calls, callProgress, func(_ context.Context, start uint64) (progress *rollout.Progress, _ error) {
		r.with(start, func(one *runningRollout) { progress = one.progress })
		return progress, nil
	})
	handleCall(calls, callPass, func(_ context.Context, p gate.CheckResult) (struct{}, error) {
		r.with(p.Start, func(one *runningRollout) {
			if p.Step >= one.passes[p.Check].Step {
				one.passes[p.Check] = rollout.Pass{Step: p.Step, At: time.Now()}
			}
		})
		return struct{}{}, nil
	})
	handleCall(calls, callPending, func(_ context.Context, p gate.CheckResult) (struct{}, error) {
		r.with(p.Start, func(one *runningRollout) {
			pass := one.passes[p.Check]
			pass.Pending = time.Now()
			one.passes[p.Check] = pass
		})
		return struct{}{}, nil
	})
	return r
}

// Progress implements gate.Rollouts.
func (r *rollouts) Progress(ctx context.Context, start uint64) (*rollout.Progress, error) {
	return askLeader[*rollout.Progress](ctx, r.calls, callProgress, start)
}

// Pass implements gate.Rollouts.
func (r *rollouts) Pass(ctx context.Context, result gate.CheckResult) error {
	kind := callPass
	if result.Pending { // It has its own kind, so that a leader of 0.3.0 can't take it for a pass.
		kind = callPending
	}
	_, err := askLeader[struct{}](ctx, r.calls, kind, result)
	return err
}

// with calls use under the lock, and returns the rollout's memory. The next round
// forgets a rollout that doesn't run.
func (r *rollouts) with(start uint64, use func(*runningRollout)) *runningRollout {
	r.mu.Lock()
	defer r.mu.Unlock()
	one := r.running[start]
	if one == nil {
		one = &runningRollout{passes: map[string]rollout.Pass{}}
		r.running[start] = one
	}
	use(one)
	return one
}

// run decides on every running rollout whose decision is due, until ctx ends.
func (r *rollouts) run(ctx context.Context) {
	for bounded.Sleep(ctx, lookInterval) {
		view, seen := r.store.Current(), map[uint64]bool{}
		if r.calls.leads() && view.Settings.FeatureLevel >= config.ChannelLevel {
			comparing, cancel := context.WithTimeout(ctx, compareBudget)
			for namespace, c := range view.AllChannels {
				if c.Rollout.State == config.RolloutRunning {
					seen[c.Rollout.Start] = true
					r.decide(ctx, comparing, view, namespace, c)
				}
			}
			cancel()
		}
		r.mu.Lock()
		maps.DeleteFunc(r.running, func(start uint64, _ *runningRollout) bool { return !seen[start] })
		r.mu.Unlock()
	}
}

func (r *rollouts) decide(ctx, comparing context.Context, view *config.View, namespace string, c *config.Channel) {
	in := rollout.Input{Channel: c, Level: view.Settings.FeatureLevel}
	one := r.with(c.Rollout.Start, func(one *runningRollout) { in.Passes = maps.Clone(one.passes) })
	if time.Until(one.due) > 0 {
		return
	}
	readers, leads := r.readers.channel(namespace, c.Name)
	if !leads {
		return
	}
	if one.reverts == nil {
		one.reverts = new(rollout.Reverts(view, namespace, c))
	}
	in.Readers, in.Reverts, in.Now = readers, *one.reverts, time.Now()
	in.Readers.Rows = counted(readers.Rows, c.Policy.Reporters, view.Access())
	one.effects = r.addEffects(comparing, view, &in, one.effects)
	decision := rollout.Decide(in, one.timers)
	one.due = in.Now.Add(decision.Again - lookInterval/2)
	if decision.Next != nil && !r.propose(ctx, namespace, c, decision.Next) {
		return
	}
	one.timers = decision.Timers
	r.with(c.Rollout.Start, func(one *runningRollout) {
		one.progress = &decision.Progress
		if decision.Progress.Waiting == "" { // It describes the step before.
			one.progress = nil
		}
	})
}

// counted returns the rows of a policy's reporters. It changes rows.
func counted(rows []readertable.Row, reporters []string, policy *access.Policy) []readertable.Row {
	if len(reporters) == 0 {
		return rows
	}
	return slices.DeleteFunc(rows, func(row readertable.Row) bool {
		caller := access.Caller{Name: cmp.Or(row.Identity, access.Anonymous)}
		if row.Teams != "" {
			caller.Teams = access.NewTeams(strings.Split(row.Teams, "\n")...)
		}
		return !policy.Matches(reporters, caller)
	})
}

// addEffects sets in.Effects, in.RenderFailures and in.Comparing. It compares only the requests
// that known lacks, and returns the effects to keep.
func (r *rollouts) addEffects(ctx context.Context, view *config.View, in *rollout.Input, known map[readertable.Request]rollout.Effect) map[readertable.Request]rollout.Effect {
	kept := map[readertable.Request]rollout.Effect{}
	in.Effects = map[*readertable.Request]rollout.Effect{}
	in.RenderFailures = map[*readertable.Request]string{}
	for _, request := range in.Readers.Requests() {
		effect, compared := known[*request]
		if !compared {
			var err error
			if effect, err = r.renderer.Compare(ctx, view, in.Channel, request); err != nil {
				in.Comparing = true
				continue
			}
		}
		kept[*request], in.Effects[request] = effect, effect
		if effect == rollout.Broken {
			in.RenderFailures[request] = r.renderer.RenderFailure(ctx, view, in.Channel, request)
		}
	}
	return kept
}

// propose writes a decision, and reports whether it was applied. The read barrier stops a
// deposed leader, whose proposal the new leader would otherwise accept.
func (r *rollouts) propose(ctx context.Context, namespace string, old, next *config.Channel) bool {
	ctx, cancel := context.WithTimeout(ctx, r.writeTimeout)
	defer cancel()
	if _, _, err := r.store.View(ctx, config.ReadOptions{}); err != nil || !r.calls.leads() {
		return false
	}
	log := r.logger.With("namespace", namespace, "channel", old.Name, "release", old.Rollout.Release.Name)
	_, err := r.store.SetChannel(ctx, config.SetChannel{Namespace: namespace, Name: old.Name, IfRevision: old.Revision, Channel: next})
	switch now := &next.Rollout; {
	case err != nil:
		log.Info("the rollout's next record wasn't written; deciding again", "error", err)
	case now.State == config.RolloutWithdrawn:
		log.Warn("rollout withdrawn", "reason", now.Reason)
	case now.State == config.RolloutCompleted:
		log.Info("rollout completed", "reason", now.Reason)
	case next.Fleet.Halted != "" && old.Fleet.Halted == "":
		log.Warn("rollout halted", "reason", next.Fleet.Halted)
	case next.Fleet.Halted == "" && old.Fleet.Halted != "":
		log.Info("rollout continues")
	case now.Step != old.Rollout.Step || next.Fleet.Wide != old.Fleet.Wide:
		log.Info("rollout step began", "step", now.Step, "readers", now.Expected)
	}
	return err == nil
}
