package trial

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	store "github.com/conclave-dev/conclave/pkg/client"
)

// A row of the tables is a list of steps, which edit a scene or let time pass, and the plan that must result.
// Times are seconds. The bake is 60, the timeout 100, and the commit is at 0.

func at(second int) time.Time { return time.Unix(1e9+int64(second), 0) }

// life returns a pod as it is at a second.
type life func(now int) Pod

func readyFrom(second int) life {
	return func(now int) Pod {
		if now < second {
			return Pod{Started: at(0), Since: at(0)}
		}
		return Pod{Started: at(min(second, 0)), Ready: true, Since: at(second)}
	}
}

var (
	healthy    = readyFrom(-1000)
	neverReady = readyFrom(1e6)
)

// then continues a life with another.
func (l life) then(second int, next life) life {
	return func(now int) Pod {
		if now < second {
			return l(now)
		}
		return next(now)
	}
}

func (l life) unreadyFrom(second int) life {
	return l.then(second, func(int) Pod {
		p := l(second)
		p.Ready, p.WasReady, p.Since = false, true, at(second)
		return p
	})
}

// exits ends the container's run with a code. After the back-off it starts again, and is ready at once if recovers is set.
func (l life) exits(second int, code int32, backOff int, recovers bool) life {
	return l.then(second, func(now int) Pod {
		p := l(second)
		exit := Exit{Container: "app", Code: code, Reason: "Error", Started: p.Started, Finished: at(second), Count: 1, Down: now < second+backOff}
		if last := p.lastExit(); last != nil {
			exit.Count += last.Count
		}
		p.Exits = []Exit{exit}
		if p.Ready {
			p.Ready, p.WasReady, p.Since = false, true, at(second)
		}
		if !exit.Down {
			p.Started, p.WasReady = at(second+backOff), false
			p.Exits[0].Restarted = p.Started
		}
		if !exit.Down && recovers {
			p.Ready, p.Since = true, p.Started
		}
		return p
	})
}

func (l life) diesAt(second int) life { return l.exits(second, 1, 1e6, false) }

func (l life) stumblesAt(seconds ...int) life {
	for _, second := range seconds {
		l = l.exits(second, 1, 1, true)
	}
	return l
}

func (l life) loopsAt(seconds ...int) life {
	for _, second := range seconds {
		l = l.exits(second, 1, 3, false)
	}
	return l
}

// withSidecarFrom adds a second container, which last started at a second.
func (l life) withSidecarFrom(second int) life {
	return l.then(second, func(now int) Pod {
		p := l(now)
		p.Started = at(second)
		return p
	})
}

// hangsFrom starts its container at a second, and never gets ready.
func hangsFrom(second int) life {
	return func(int) Pod {
		return Pod{Started: at(second), Since: at(second), Unready: []string{"app"}, UnreadyStarted: at(second)}
	}
}

// flapping is unready for 12 of every 24 seconds.
func flapping(now int) Pod {
	ready := now/12%2 == 0
	return Pod{Started: at(0), Ready: ready, WasReady: !ready, Since: at(now / 12 * 12)}
}

func lacking(resource Resource) life {
	return func(int) Pod {
		return Pod{Started: at(0), Since: at(0), Blocked: Obstacle{resource, "lacks something"}}
	}
}

// scene is an export with a Deployment of three healthy pods, in the last step of a rollout.
type scene struct {
	in   Input
	plan Plan
	now  int
	// own are the Deployment's pods, updated those that replace them at once in the update, and tried those of each trial.
	own, updated, tried []life
	// remaining are outdated pods that outlast the update's start.
	remaining []life
}

type step func(*scene)

func newScene() *scene {
	advice := store.ChannelAdvice{Rollout: 7, Last: true, Bake: time.Minute, Timeout: 100 * time.Second}
	return &scene{own: []life{healthy, healthy, healthy}, tried: []life{readyFrom(2)}, in: Input{
		Level: 7, Namespace: "shop",
		Members: []Member{{
			Name: "web", TrialPods: 1, Stable: "old", Candidate: "new", Delivered: "old",
			Document: store.Document{ETag: "new", Release: "r2", Candidate: true, Channel: advice},
		}},
		Workloads: []Workload{{Kind: "Deployment", Name: "web", Replicas: 3, Links: map[string]Link{"web": {}}}},
	}}
}

func (s *scene) member() *Member              { return &s.in.Members[0] }
func (s *scene) workload() *Workload          { return &s.in.Workloads[0] }
func (s *scene) advice() *store.ChannelAdvice { return &s.member().Document.Channel }

func (s *scene) pods(prefix string, lives []life) (pods []Pod) {
	for i, l := range lives {
		p := l(s.now)
		p.Name, p.Current = fmt.Sprint(prefix, i), true
		pods = append(pods, p)
	}
	return pods
}

// pass decides once, and carries the plan out.
func (s *scene) pass() {
	s.in.Now = at(s.now)
	s.workload().Pods = s.pods("old", s.own)
	if s.plan.Share {
		s.workload().Pods = s.pods("new", s.updated)
		for _, p := range s.pods("old", s.remaining) {
			p.Current = false
			s.workload().Pods = append(s.workload().Pods, p)
		}
	}
	s.in.Trials = map[string]Trial{}
	for name, planned := range s.plan.Trials {
		s.in.Trials[name] = Trial{Pods: s.pods("trial", s.tried[:min(planned.Pods, len(s.tried))])}
	}
	s.plan = Decide(&s.in)
	for i := range s.in.Members {
		m := &s.in.Members[i]
		m.Memory, m.Delivered = s.plan.Members[i].Memory, m.Stable
		if s.plan.Share {
			m.Delivered = m.Candidate
		}
		m.Document.Channel.Rescue = m.Document.Candidate && m.Memory.FailsOnStable
	}
}

// until runs a pass in each second.
func until(second int) step {
	return func(s *scene) {
		for ; s.now <= second; s.now++ {
			s.pass()
		}
	}
}

func own(lives ...life) step     { return func(s *scene) { s.own = lives } }
func allOwn(l life) step         { return own(l, l, l) }
func tried(lives ...life) step   { return func(s *scene) { s.tried = lives } }
func updated(lives ...life) step { return func(s *scene) { s.updated = lives } }

func remaining(lives ...life) step { return func(s *scene) { s.remaining = lives } }

func noTrial(s *scene)      { s.member().TrialPods = 0 }
func requireTrial(s *scene) { s.member().RequireTrial = true }
func oneDown(s *scene)      { s.workload().MaxUnavailable = 1 }
func firstStep(s *scene)    { s.advice().Last = false }
func lastStep(s *scene)     { s.advice().Last = true }
func revert(s *scene)       { s.advice().Revert = true }
func operatorDown(s *scene) { s.now += 60 }
func level6(s *scene)       { s.in.Level = 6 }

func atRest(s *scene) {
	s.member().Document.Candidate, s.member().Candidate, s.advice().Rollout = false, "", 0
}

func commit(s *scene) {
	s.member().Document.Candidate, s.member().Candidate, s.advice().Rollout = true, "new", 8
}

// summary has all that a row may ask for.
func (s *scene) summary() string {
	first, pods := s.plan.Members[0], 0
	for _, planned := range s.plan.Trials {
		pods += planned.Pods
	}
	return fmt.Sprintf("phase=%s; state=%s; %s; trialPods=%d; retries=%d; keep=%s for %v; stop=%s; discard=%v; stuck=%v; %s: %s %s",
		first.Memory.Phase, first.Verdict.State, first.Verdict.Facts, pods, first.Memory.Retries,
		s.plan.Keep, s.plan.KeepRunning, s.plan.Stop, s.plan.Discard, s.plan.Stuck, s.plan.Reason, s.plan.Message, strings.Join(s.plan.Notes, " "))
}

type steps []step

type row struct {
	name  string
	steps steps
	// want lists parts of the summary, with " & " between them. One that begins with "!" must be absent.
	want string
}

func checkRows(t *testing.T, common steps, rows []row) {
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			s := newScene()
			for _, apply := range slices.Concat(common, r.steps) {
				apply(s)
			}
			for part := range strings.SplitSeq(r.want, " & ") {
				text, absent := strings.CutPrefix(part, "!")
				if strings.Contains(s.summary(), text) == absent {
					t.Errorf("want %q, got %s", part, s.summary())
				}
			}
		})
	}
}
