package rollout_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
)

var paths = flag.Int("paths", 2000, "how many random histories TestExploreDecision plays")

// fleet is a rollout with its readers, its leader and the network between them. It
// uses the real table.
type fleet struct {
	t       *testing.T
	now     time.Time
	channel *config.Channel
	request rollout.Request

	table    *rollout.Table
	timers   rollout.Timers
	passes   map[string]rollout.Pass
	effect   rollout.Effect
	progress rollout.Progress
}

func newFleet(t *testing.T, steps ...config.Step) *fleet {
	policy := config.DefaultChannelPolicy("app/")
	policy.Steps, policy.Bake, policy.Timeout, policy.Silence = steps, 10*time.Second, 40*time.Second, 20*time.Second
	f := &fleet{t: t, now: time.Unix(1e9, 0), effect: rollout.Changed, request: rollout.Request{Namespace: "pay", Channel: "live", Layers: "app/"}}
	stable := &config.Channel{Name: "live", Policy: policy, Stable: config.ReleaseRef{Name: "v1", CreateRevision: 1}}
	f.channel = rollout.Start(stable, config.ReleaseRef{Name: "v2", CreateRevision: 2}, false)
	f.channel.Rollout.Start = 3
	f.elect()
	return f
}

// elect forgets all that only the leader knew.
func (f *fleet) elect() {
	f.table, f.timers, f.passes = rollout.NewTable(1<<30, f.now), rollout.Timers{}, map[string]rollout.Pass{}
}

// stamp returns a report as a node makes it.
func (f *fleet) stamp(name string, state rollout.State) rollout.Report {
	return rollout.Report{Name: name, Request: f.request, State: state, Rollout: rollout.Choose(f.channel, name).Rollout}
}

func (f *fleet) deliver(r rollout.Report) {
	f.table.Add(&rollout.Batch{Reports: []rollout.Report{r}}, f.now)
}

func (f *fleet) decide() rollout.Decision {
	in := rollout.Input{Channel: f.channel, Readers: f.table.Channel("pay", "live"), Passes: f.passes, Now: f.now, Effects: map[*rollout.Request]rollout.Effect{}}
	for _, request := range in.Readers.Requests() {
		in.Effects[request] = f.effect
	}
	return rollout.Decide(in, f.timers)
}

func (f *fleet) apply(d rollout.Decision) {
	if f.timers, f.progress = d.Timers, d.Progress; d.Next != nil {
		f.channel = d.Next
	}
}

func (f *fleet) running() bool { return f.channel.Rollout.State == config.RolloutRunning }

// The ways in which a reader treats the candidate.
const (
	healthy = iota
	rejects
	freezes
	restarts
	leaves
	behaviours
)

type program struct {
	name         string
	behaviour    int
	joins        time.Time
	hasCandidate bool
	// over is set once it sends nothing more, and away between its leave and its return.
	over, away bool
}

// message is a report, or a pass of the check during a step.
type message struct {
	report rollout.Report
	step   uint64
	sent   time.Time
}

// history is a fleet with faults, and a record of what really reached the leader.
type history struct {
	*fleet
	random   *rand.Rand
	programs []*program
	network  []message
	// These are the chances of each fault.
	loss, delay, repeat, election float64

	elected, stepBegan time.Time
	// arrived holds the messages that this leader got.
	arrived []message
}

func (h *history) poll(p *program) {
	state := rollout.Accepted
	switch selected := h.channel.Rollout.Selects(p.name); {
	case p.over || h.now.Before(p.joins):
		return
	case selected != p.hasCandidate:
		state, p.hasCandidate = rollout.Applying, selected
	case !selected || p.behaviour == healthy || h.random.IntN(4) == 0:
	case p.behaviour == rejects:
		state = rollout.Rejected
	case p.behaviour == freezes:
		p.over = true
		return
	case p.away:
		state, p.away = rollout.Applying, false
	default:
		state, p.away, p.over = rollout.Leaving, true, p.behaviour == leaves
	}
	h.network = append(h.network, message{report: h.stamp(p.name, state), sent: h.now})
}

func (h *history) transmit() {
	h.random.Shuffle(len(h.network), func(i, j int) { h.network[i], h.network[j] = h.network[j], h.network[i] })
	h.network = slices.DeleteFunc(h.network, func(m message) bool {
		if h.random.Float64() < h.loss {
			return true
		}
		if h.random.Float64() < h.delay {
			return false
		}
		if h.arrived = append(h.arrived, m); m.step == 0 {
			m.report.Age = h.now.Sub(m.sent)
			h.deliver(m.report)
		} else if m.step >= h.passes["errors"].Step {
			h.passes["errors"] = rollout.Pass{Step: m.step, At: h.now}
		}
		return h.random.Float64() >= h.repeat
	})
}

// second plays one second.
func (h *history) second() {
	if h.now = h.now.Add(time.Second); h.random.Float64() < h.election {
		h.elect()
		h.elected, h.arrived = h.now, nil
	}
	for _, p := range h.programs {
		if h.random.IntN(3) > 0 {
			h.poll(p)
		}
	}
	if step := h.channel.Rollout.Step; step > 0 && len(h.channel.Policy.Checks) > 0 && h.random.IntN(3) > 0 {
		h.network = append(h.network, message{step: step, sent: h.now})
	}
	h.transmit()
	d := h.decide()
	if d.Next != nil {
		if h.judge(&h.channel.Rollout, &d.Next.Rollout); h.random.Float64() < h.loss {
			return // The write was lost.
		}
		h.stepBegan = h.now
	}
	h.apply(d)
}

// judge checks a decision against the messages, without the table.
func (h *history) judge(old, next *config.Rollout) {
	selected := 0
	for _, p := range h.programs {
		if next.Selects(p.name) {
			selected++
		} else if old.Selects(p.name) && next.State == config.RolloutRunning && next.Replaced == old.Replaced {
			h.t.Fatalf("%s lost the candidate between %+v and %+v", p.name, old, next)
		}
	}
	switch {
	case next.Cut < old.Cut || next.Step > old.Step+1:
		h.t.Fatalf("%+v follows %+v", next, old)
	case next.State == config.RolloutWithdrawn:
	case h.now.Sub(h.elected) < 12*time.Second:
		h.t.Fatalf("%+v was decided from an incomplete table", next)
	case next.Step == 1 && h.channel.Policy.Steps[0] == config.StepOne && selected > 1:
		h.t.Fatalf("%d readers have the candidate in step 1", selected)
	case next.State == config.RolloutCompleted && old.Step != uint64(len(h.channel.Policy.Steps)):
		h.t.Fatalf("the rollout completed at step %d", old.Step)
	case old.Step > 0 && next.Replaced == old.Replaced:
		h.wantEvidence(old)
	}
}

// wantEvidence fails unless the messages justify the end of a step.
func (h *history) wantEvidence(r *config.Rollout) {
	bakeEnd := slices.MaxFunc([]time.Time{h.stepBegan, h.elected.Add(12 * time.Second)}, time.Time.Compare).Add(h.channel.Policy.Bake)
	accepted, left, rejected, passed := map[string]bool{}, map[string]bool{}, map[string]bool{}, len(h.channel.Policy.Checks) == 0
	for _, m := range h.arrived {
		switch name := m.report.Name; {
		case m.step != 0:
			passed = passed || m.step == r.Step
		case m.report.State == rollout.Leaving:
			left[name] = true
		case m.report.Rollout != r.Start:
		case m.report.State == rollout.Rejected:
			rejected[name] = true
		case m.report.State == rollout.Accepted && !m.sent.Before(bakeEnd):
			accepted[name] = true
		}
	}
	tolerated := int(r.Expected * h.channel.Policy.TolerancePercent / 100)
	if !passed || len(accepted) == 0 || len(rejected) > tolerated || len(accepted)+len(left)+tolerated < int(r.Expected) {
		h.t.Fatalf("step %+v ended with passed=%v, accepted after the bake %v, left %v, rejected %v", r, passed, accepted, left, rejected)
	}
}

func TestExploreDecision(t *testing.T) {
	plans := [][]config.Step{{config.StepOne, 10, 50, 100}, {config.StepOne, 100}, {50, 51, 52}, {100}}
	ends := map[config.RolloutState]int{}
	for seed := range uint64(*paths) {
		random := rand.New(rand.NewPCG(seed, 50))
		chance := func(most float64) float64 { return float64(random.IntN(2)) * random.Float64() * most }
		h := &history{fleet: newFleet(t, plans[random.IntN(len(plans))]...), random: random}
		h.loss, h.delay, h.repeat, h.election, h.elected = chance(0.7), chance(0.9), chance(0.6), chance(0.03), h.now
		h.channel.Rollout.Start, h.channel.Policy.TolerancePercent = 3+seed, uint64(random.IntN(2)*25)
		if random.IntN(2) == 0 {
			h.channel.Policy.Checks = []string{"errors"}
		}
		sick := chance(0.6)
		for i := range 1 + random.IntN(12) {
			p := &program{name: fmt.Sprint("pod-", i)}
			if i > 0 && random.IntN(3) == 0 {
				p.joins = h.now.Add(time.Duration(random.IntN(60)) * time.Second)
			}
			if random.Float64() < sick {
				p.behaviour = random.IntN(behaviours)
			}
			h.programs = append(h.programs, p)
		}
		for i := 0; i < 600 && h.running(); i++ {
			h.second()
		}
		state := h.channel.Rollout.State
		if ends[state]++; sick+h.loss+h.delay == 0 && state == config.RolloutWithdrawn || state == config.RolloutRunning && h.election == 0 {
			t.Fatalf("seed %d: the rollout ended as %+v, waiting for %s", seed, h.channel.Rollout, h.progress.Waiting)
		}
	}
	if t.Log(ends); ends[config.RolloutCompleted] < *paths/4 || ends[config.RolloutWithdrawn] < *paths/10 {
		t.Errorf("the histories ended as %v, and should often complete and often be withdrawn", ends)
	}
}
