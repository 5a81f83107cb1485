package rollout_test

import (
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// fleet is a rollout with its leader and the real table. test/sim/fleet adds real readers and faults.
type fleet struct {
	now     time.Time
	channel *config.Channel
	request readertable.Request

	table    *readertable.Table
	timers   rollout.Timers
	passes   map[string]rollout.Pass
	progress rollout.Progress

	// effects has the candidate's effect on some documents, by their layers. It changes all others.
	effects            map[string]rollout.Effect
	comparing, reverts bool
}

func newFleet(steps ...config.Step) *fleet {
	policy := config.DefaultChannelPolicy("app/")
	policy.Steps, policy.Bake, policy.Timeout, policy.Silence = steps, 10*time.Second, 40*time.Second, 20*time.Second
	f := &fleet{
		now:     time.Unix(1e9, 0),
		effects: map[string]rollout.Effect{},
		request: readertable.Request{Namespace: "pay", Channel: "live", Layers: "app/"},
	}
	stable := &config.Channel{
		Name:        "live",
		Policy:      policy,
		StableSince: 1,
		Stable:      config.ReleaseRef{Name: "v1", CreateRevision: 1},
	}
	f.channel = rollout.Start(stable, config.ReleaseRef{Name: "v2", CreateRevision: 2}, false)
	f.channel.Rollout.Start = 3
	f.elect()
	return f
}

// elect simulates an election, which discards the leader's in-memory state.
func (f *fleet) elect() {
	f.table, f.timers, f.passes = readertable.NewTable(1<<30, f.now), rollout.Timers{}, map[string]rollout.Pass{}
}

// newReport returns a report as a node makes it.
func (f *fleet) newReport(name string, state readertable.State) readertable.Report {
	r := readertable.Report{Name: name, Request: f.request, State: state}
	return rollout.Choose(f.channel, &r).Annotate(r, true, 2)
}

func (f *fleet) selects(name string) bool {
	return f.newReport(name, readertable.Applying).Rollout != 0
}

func (f *fleet) deliver(r readertable.Report) {
	f.table.Add(&readertable.Batch{Reports: []readertable.Report{r}}, f.now)
}

func (f *fleet) effectOn(layers string) rollout.Effect {
	if effect, given := f.effects[layers]; given {
		return effect
	}
	return rollout.Changed
}

func (f *fleet) decide() rollout.Decision {
	in := rollout.Input{
		Channel: f.channel,
		Readers: f.table.Channel("pay", "live"),
		Passes:  f.passes,
		Now:     f.now,
		Effects: map[*readertable.Request]rollout.Effect{},
	}
	for _, request := range in.Readers.Requests() {
		in.Effects[request] = f.effectOn(request.Layers)
	}
	in.Comparing, in.Reverts = f.comparing, f.reverts
	return rollout.Decide(in, f.timers)
}

func (f *fleet) apply(d rollout.Decision) {
	f.timers, f.progress = d.Timers, d.Progress
	if d.Next != nil {
		f.channel = d.Next
	}
}

func (f *fleet) running() bool { return f.channel.Rollout.State == config.RolloutRunning }
