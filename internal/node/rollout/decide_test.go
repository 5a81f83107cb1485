package rollout_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// behaviour returns what a reader reports in a second, or "" for nothing.
type behaviour func(f *fleet, name string) readertable.State

func accepts(*fleet, string) readertable.State { return readertable.Accepted }

// withCandidate accepts the stable release, and reports state for the candidate.
func withCandidate(state readertable.State) behaviour {
	return func(f *fleet, name string) readertable.State {
		if f.selects(name) {
			return state
		}
		return readertable.Accepted
	}
}

// simulate runs the rollout for up to 600 s, and returns each step's expected readers.
func (f *fleet) simulate(readers int, behave behaviour) (expected []uint64) {
	had := map[string]bool{}
	for i := 0; i < 600 && f.running(); i++ {
		f.now = f.now.Add(time.Second)
		for i := range readers {
			if name := fmt.Sprint("pod-", i); behave(f, name) != "" {
				f.deliver(f.newReport(name, behave(f, name)))
				// Its last poll ends with the candidate.
			} else if sent := f.newReport(name, readertable.Applying); sent.Rollout != 0 && !had[name] {
				sent.Sent = true
				f.deliver(sent)
			}
			had[fmt.Sprint("pod-", i)] = f.selects(fmt.Sprint("pod-", i))
		}
		f.apply(f.decide())
		if f.channel.Rollout.Step > uint64(len(expected)) {
			expected = append(expected, f.channel.Rollout.Expected)
		}
	}
	return expected
}

// leavesOnce reports leaving with the candidate, and then what after returns.
func leavesOnce(after readertable.State) behaviour {
	left := map[string]time.Time{}
	return func(f *fleet, name string) readertable.State {
		if left[name].IsZero() && f.selects(name) {
			left[name] = f.now
		}
		if left[name].IsZero() {
			return readertable.Accepted
		} else if left[name].Equal(f.now) {
			return readertable.Leaving
		}
		return after
	}
}

// keepsRestarting is stopped every 5 s while it has the candidate, as by a liveness probe.
func keepsRestarting(f *fleet, name string) readertable.State {
	if f.selects(name) && f.now.Unix()%5 == 0 {
		return readertable.Leaving
	}
	return readertable.Accepted
}

func TestRolloutEnds(t *testing.T) {
	for _, c := range []struct {
		want     string
		readers  int
		behave   behaviour
		prepare  func(*fleet)
		expected []uint64
	}{
		{"completed: every step passed", 25, accepts, nil, []uint64{1, 3, 13, 25}},
		{"completed: every step passed", 1, accepts, nil, []uint64{1, 1, 1, 1}},
		{"completed: it changes no reader's document", 3, accepts, func(f *fleet) {
			f.effects["app/"] = rollout.Unchanged
		}, nil},
		{"running: a reader that reports", 0, accepts, nil, nil},
		{"withdrawn: the candidate doesn't render", 3, accepts, func(f *fleet) { f.effects["app/"] = rollout.Broken }, nil},
		{"rejected the candidate", 9, withCandidate(readertable.Rejected), nil, []uint64{1}},
		{"was silent for 20s", 9, withCandidate(""), nil, []uint64{1}},
		{"timed out: it didn't accept the candidate within 40s", 9, withCandidate(readertable.Applying), nil, []uint64{1}},
		{"completed: every step passed", 1, leavesOnce(readertable.Accepted), nil, []uint64{1, 1, 1, 1}},
		{"restarted with the candidate", 9, keepsRestarting, nil, []uint64{1}},
		{"withdrawn: inconclusive: 3 readers in a row left", 9, leavesOnce(""), nil, []uint64{1}},
		{"withdrawn: inconclusive: check errors didn't pass for 20s", 9, accepts, func(f *fleet) {
			f.channel.Policy.Checks = []string{"errors"}
		}, []uint64{1}},
		{"running: a silent reader", 0, accepts, func(f *fleet) {
			f.deliver(f.newReport("frozen", readertable.Accepted))
			f.now = f.now.Add(time.Minute)
		}, nil},
		// The rollout fixes a rejected release.
		{"completed: every step passed", 3, func(f *fleet, name string) readertable.State {
			if f.selects(name) {
				return readertable.Accepted
			}
			return readertable.Rejected
		}, nil, []uint64{1, 1, 1, 1}},
	} {
		f := newFleet(config.StepOne, 10, 50, 100)
		if c.prepare != nil {
			c.prepare(f)
		}
		expected, r := f.simulate(c.readers, c.behave), &f.channel.Rollout
		if got := fmt.Sprint(r.State, ": ", r.Reason, f.progress.Waiting); !strings.Contains(got, c.want) ||
			!slices.Equal(expected, c.expected) {
			t.Errorf("got %q after steps of %v readers, want %q after %v", got, expected, c.want, c.expected)
		}
	}
}

func TestToleranceRoundsDown(t *testing.T) {
	for readers, want := range map[int]config.RolloutState{99: config.RolloutWithdrawn, 100: config.RolloutCompleted} {
		f := newFleet(100)
		f.simulate(readers, func(f *fleet, name string) readertable.State {
			if name == "pod-7" {
				return withCandidate(readertable.Rejected)(f, name)
			}
			return readertable.Accepted
		})
		if got := f.channel.Rollout; got.State != want {
			t.Errorf("one rejection among %d readers ended as %+v, want %v", readers, got, want)
		}
	}
}

func TestReadersThatVanishDuringAnElectionDontCount(t *testing.T) {
	f, elected := newFleet(100), false
	f.simulate(10, func(f *fleet, name string) readertable.State {
		if f.progress.BakeLeftMillis > 0 && !elected {
			f.elect()
			elected = true
		}
		if elected && name > "pod-4" {
			return ""
		}
		return readertable.Accepted
	})
	if r := f.channel.Rollout; r.State != config.RolloutCompleted {
		t.Errorf("the rollout ended as %+v", r)
	}
}

func TestARolloutKeepsItsSteps(t *testing.T) {
	f := newFleet(config.StepOne, 50, 100)
	f.channel.Rollout.Step = 1
	policy := f.channel.Policy
	policy.Steps = []config.Step{100}
	edited, err := rollout.SetPolicy(f.channel, policy, nil)
	if err != nil || len(edited.Steps()) != 3 ||
		len(rollout.Start(edited, config.ReleaseRef{Name: "v3"}, false).Steps()) != 1 {
		t.Errorf("the edit gave %+v, %v", edited, err)
	}
}

func TestCompletionReasonListsCaveats(t *testing.T) {
	f := newFleet(100)
	for ; f.running(); f.apply(f.decide()) {
		f.now = f.now.Add(time.Second)
		for i := range 100 {
			r := f.newReport(fmt.Sprint("pod-", i), readertable.Accepted)
			r.Facts = (readertable.Facts{Kind: "agent", Unverified: true})
			if i == 7 && r.Rollout != 0 {
				r.State = readertable.Rejected
			}
			f.deliver(r)
		}
		if f.channel.Rollout.Step == 0 {
			gone := f.newReport("batch-0", readertable.Rejected)
			gone.Request.Layers += "\x00app/batch/"
			f.deliver(gone)
		}
	}
	for _, want := range []string{
		"every step passed", "1 of 100 readers, such as pod-7", "without a working reader: app/batch/", "--on-change nothing",
	} {
		if got := f.channel.Rollout.Reason; !strings.Contains(got, want) {
			t.Errorf("the reason %q lacks %q", got, want)
		}
	}
}

func TestEveryChannelCanKeepGeneratingReleases(t *testing.T) {
	var channels []*config.Channel
	var releases []*config.Release
	keep := rollout.Retention{Limit: config.MaxReleases, PerChannel: rollout.KeptReleases}
	for revision := uint64(1); len(channels) < config.MaxChannels; {
		for range config.MaxChannels / 4 {
			name := fmt.Sprint("c", len(channels))
			channels = append(channels, &config.Channel{Name: name, Policy: config.DefaultChannelPolicy(name + "/")})
		}
		for range 6 {
			for _, c := range channels {
				surplus := rollout.Surplus(c, "", releases, channels, keep)
				releases = slices.DeleteFunc(releases, func(r *config.Release) bool { return slices.Contains(surplus, r) })
				revision++
				if len(releases) == config.MaxReleases {
					t.Fatalf("with %d channels, %s finds the namespace full", len(channels), c.Name)
				}
				made := &config.Release{
					Name:           releasename.Plain(c.Name, revision),
					Prefix:         c.Policy.Prefix,
					Revision:       revision,
					CreateRevision: revision,
				}
				releases, c.Previous, c.Stable = append(releases, made), c.Stable, made.Ref()
			}
		}
	}
}

func TestUndoNeedsTheSamePreviousRelease(t *testing.T) {
	running := newFleet(100).channel
	done, v1 := rollout.Complete(running, ""), []*config.Release{{Name: "v1", CreateRevision: 1}}
	undone, err := rollout.Undo(done, v1)
	if err != nil || undone.Stable.Name != "v1" {
		t.Fatalf("got %+v, %v", undone, err)
	}
	for c, releases := range map[*config.Channel][]*config.Release{
		running: v1, undone: v1, done: {{Name: "v1", CreateRevision: 9}},
	} {
		if _, err := rollout.Undo(c, releases); !errors.Is(err, rollout.ErrState) {
			t.Errorf("undo of %+v gave %v", c, err)
		}
	}
}

func TestOverdue(t *testing.T) {
	c := newFleet(config.StepOne, 100).channel
	if plan := time.Unix(2*(40+10+20), 0); rollout.Overdue(c, plan) || !rollout.Overdue(c, plan.Add(time.Second)) ||
		rollout.Overdue(rollout.Withdraw(c, "", ""), plan.Add(time.Hour)) {
		t.Error("only a running rollout past 140 s is overdue")
	}
}

func BenchmarkDecideFor100000Readers(b *testing.B) {
	f := newFleet(50, 100)
	f.now = f.now.Add(time.Minute)
	for range 2 { // The first decision begins the step, and the second its bake.
		for i := range 100_000 {
			f.deliver(f.newReport(fmt.Sprint("pod-", i), readertable.Accepted))
		}
		f.apply(f.decide())
	}
	for b.Loop() {
		f.decide()
	}
}

func TestReaderWithTwoRequestsMustAcceptBoth(t *testing.T) {
	f := newFleet(100)
	expected := f.simulate(2, func(f *fleet, name string) readertable.State {
		second := f.newReport("pod-0", withCandidate(readertable.Applying)(f, "pod-0"))
		second.Request.Format = "yaml"
		f.deliver(second)
		return readertable.Accepted
	})
	if r := f.channel.Rollout; len(expected) != 1 || !strings.Contains(r.Reason, "pod-0") {
		t.Errorf("the rollout ended as %+v after steps of %v readers", r, expected)
	}
}

func TestAReaderThatDiesWithoutAReportWithdrawsTheCandidate(t *testing.T) {
	for _, c := range []struct {
		want string
		// The reader announces a start this long after its first report on the candidate.
		after time.Duration
	}{{"withdrawn: reader a restarted with the candidate", 3 * time.Second}, {"completed", time.Millisecond}} {
		f := newFleet(config.StepOne)
		for held := false; f.running(); f.apply(f.decide()) {
			f.now = f.now.Add(time.Second)
			accepted := f.newReport("a", readertable.Accepted)
			accepted.Revision = 2
			f.deliver(accepted)
			if accepted.Rollout != 0 && !held {
				held, f.now = true, f.now.Add(c.after)
				started := f.newReport("a", readertable.Applying)
				started.Started = true
				f.deliver(started)
			}
		}
		if r := f.channel.Rollout; !strings.HasPrefix(fmt.Sprint(r.State, ": ", r.Reason), c.want) {
			t.Errorf("a start after %v: the rollout ended as %+v", c.after, r)
		}
	}
}

// The reader's first report after a restart goes through a slow member, and its second overtakes it.
func TestLateStartReportCountsUnlessReaderLeft(t *testing.T) {
	for _, left := range []bool{false, true} {
		f := newFleet(config.StepOne)
		for !f.selects("a") {
			f.now = f.now.Add(time.Second)
			f.deliver(f.newReport("a", readertable.Accepted))
			f.apply(f.decide())
		}
		f.deliver(f.newReport("a", readertable.Accepted))
		f.now = f.now.Add(8 * time.Second)
		f.deliver(f.newReport("a", readertable.Applying))
		leaving, started := f.newReport("a", readertable.Leaving), f.newReport("a", readertable.Applying)
		leaving.Age, started.Age, started.Started, started.Revision = 3*time.Second, time.Second, true, 0
		if left {
			f.deliver(leaving)
		}
		f.deliver(started)
		f.apply(f.decide())
		if f.running() != left {
			t.Errorf("left is %v, but the rollout is %+v", left, f.channel.Rollout)
		}
	}
}

// One kill soon after a start must not earn a healthy reader the candidate. A crash loop must.
func TestOnlyRepeatedEarlyDeathsAreAFailureOnTheStableRelease(t *testing.T) {
	for lives, want := range map[[3]int]bool{{60, 60, 10}: false, {10, 60, 10}: false, {60, 10, 10}: true} {
		f := newFleet(config.StepOne)
		started := f.newReport("a", readertable.Applying)
		started.Started, started.Revision = true, 0
		for _, seconds := range lives {
			f.deliver(f.newReport("a", readertable.Accepted))
			f.now = f.now.Add(time.Duration(seconds) * time.Second)
			f.deliver(f.newReport("a", readertable.Accepted))
			f.deliver(started)
		}
		f.apply(f.decide())
		if got := f.selects("a") && f.channel.Fleet.Documents[0].Rescuer != 0; got != want {
			t.Errorf("after lives of %v s: rescued is %v, want %v", lives, got, want)
		}
	}
}

func TestARolloutWaitsForItsOnlyAffectedReaderToReturn(t *testing.T) {
	f := newFleet(config.StepOne)
	f.now = f.now.Add(time.Minute)
	other := f.newReport("other", readertable.Accepted)
	other.Request.Layers = "app/other/"
	f.deliver(other)
	f.deliver(f.newReport("restarting", readertable.Leaving))
	in := rollout.Input{Channel: f.channel, Readers: f.table.Channel("pay", "live"), Now: f.now}
	in.Effects = map[*readertable.Request]rollout.Effect{
		in.Readers.Rows[0].Request: rollout.Unchanged, in.Readers.Rows[1].Request: rollout.Changed,
	}
	if d := rollout.Decide(in, rollout.Timers{}); (d.Next != nil && d.Next.Rollout != f.channel.Rollout) ||
		!strings.Contains(d.Progress.Waiting, "restarting has left") {
		t.Errorf("decided %+v, waiting for %s", d.Next, d.Progress.Waiting)
	}
}

// An edit of an export's format or source gives it another request.
func TestRolloutIgnoresOldGroupOfMovedExport(t *testing.T) {
	for name, want := range map[string]config.RolloutState{
		"web": config.RolloutCompleted, "other": config.RolloutRunning,
	} {
		f := newFleet(config.StepOne, 100)
		report := func(name, format string, state readertable.State) {
			r := f.newReport(name, state)
			r.Request.Format, r.Facts.Kind = format, "export"
			f.deliver(r)
		}
		report(name, "tree", readertable.Leaving)
		for i := 0; i < 200 && f.running(); i++ {
			f.now = f.now.Add(time.Second)
			report("web", "env", readertable.Accepted)
			f.apply(f.decide())
		}
		if got := f.channel.Rollout; got.State != want {
			t.Errorf("after %s left, the rollout is %v and waits for %q, want %v", name, got.State, f.progress.Waiting, want)
		}
	}
}

// After an operator's restart, an edited export reports its new request without leaving the old one.
func TestRolloutJudgesNewestRequestOfExport(t *testing.T) {
	for _, c := range []struct {
		kind, oldName, brokenLayers string
		oldReportsAgain             bool
		want                        config.RolloutState
	}{
		{"export", "web", "app/old/", false, config.RolloutCompleted},
		{"export", "web", "app/new/", false, config.RolloutWithdrawn},
		// Two operators overlap, or the old request's report arrives late. Both requests then count.
		{"export", "web", "app/old/", true, config.RolloutWithdrawn},
		{"export", "web", "app/new/", true, config.RolloutWithdrawn},
		{"export", "other", "app/old/", false, config.RolloutWithdrawn},
		{"agent", "web", "app/old/", false, config.RolloutWithdrawn}, // A program may read both documents.
	} {
		f := newFleet(config.StepOne, 100)
		f.effects[c.brokenLayers] = rollout.Broken
		report := func(name, layers string) {
			f.now = f.now.Add(time.Second)
			r := f.newReport(name, readertable.Accepted)
			r.Request.Layers, r.Facts.Kind = layers, c.kind
			f.deliver(r)
		}
		report(c.oldName, "app/old/")
		if c.oldReportsAgain {
			report("web", "app/new/")
			report(c.oldName, "app/old/")
		}
		for i := 0; i < 200 && f.running(); i++ {
			report("web", "app/new/")
			f.apply(f.decide())
		}
		if got := f.channel.Rollout.State; got != c.want {
			t.Errorf("%+v: the rollout is %v and waits for %q, want %v", c, got, f.progress.Waiting, c.want)
		}
	}
}
