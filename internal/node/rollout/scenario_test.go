package rollout_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// The policy of a scenario. Silence and timeout are the defaults that the manual names.
const (
	bake    = time.Minute
	silence = 75 * time.Second
	timeout = 5 * time.Minute
	// refill is how long a new leader waits to hear from every reader.
	refill = 45 * time.Second
	// maxRunTime limits a scenario whose rollout never ends.
	maxRunTime = 30 * time.Minute
)

const everyStepPassed = "completed: every step passed"

// rule is one row of a table test: a sentence of docs/reference/rollouts.md, and an example.
type rule struct {
	name string
	run  func(*scenario)
	// want is the status after run; see scenario.status.
	want string
}

func checkRules(t *testing.T, rules []rule) {
	for _, r := range rules {
		t.Run(r.name, func(t *testing.T) {
			s := newScenario(t)
			r.run(s)
			s.expect(r.want)
		})
	}
}

// reaction is how a reader responds to a release.
type reaction int

const (
	// works accepts the release.
	works reaction = iota
	// rejects fails its check.
	rejects
	// hangs keeps applying.
	hangs
	// freezes never reports again.
	freezes
	// exits ends with status 0, and never returns.
	exits
	// leaves says once that it leaves, and never returns.
	leaves
	// drains keeps saying that it leaves.
	drains
)

// pod is a reader that reports once a second.
type pod struct {
	name, document        string
	facts                 readertable.Facts
	onStable, onCandidate reaction
	// quiet stops its reports.
	quiet bool
}

// scenario simulates a rollout with scripted readers. It has no randomness: among equal readers,
// the leader chooses the one that was added first.
type scenario struct {
	*fleet
	t    *testing.T
	pods []*pod
	// reached has the readers that ever got the candidate.
	reached map[string]bool
	// check is what the check "errors" reports each second, or nil.
	check func() rollout.Pass
}

// newScenario returns a rollout with the steps 1 and 100 %, under a leader that was just elected.
func newScenario(t *testing.T) *scenario {
	s := &scenario{fleet: newFleet(config.StepOne, 100), t: t, reached: map[string]bool{}}
	policy := &s.channel.Policy
	policy.Bake, policy.Silence, policy.Timeout = bake, silence, timeout
	return s
}

func (s *scenario) steps(steps ...config.Step) { s.channel.Policy.Steps = steps }

// add adds working agents. Those of the document "web" are called web-0, web-1 and so on.
func (s *scenario) add(document string, n int) []*pod {
	first := 0
	for _, p := range s.pods {
		if p.document == document {
			first++
		}
	}
	var added []*pod
	for i := range n {
		added = append(added, &pod{
			name:     fmt.Sprint(document, "-", first+i),
			document: document,
			facts:    readertable.Facts{Kind: "agent"},
		})
	}
	s.pods = append(s.pods, added...)
	return added
}

func (s *scenario) addOne(document string) *pod { return s.add(document, 1)[0] }

// addExport adds an export whose workload works on the stable release.
func (s *scenario) addExport(document string) *pod {
	p := s.addOne(document)
	p.facts = readertable.Facts{Kind: "export", Stable: "worked"}
	return p
}

func onStable(c reaction, pods ...*pod) {
	for _, p := range pods {
		p.onStable = c
	}
}

func onCandidate(c reaction, pods ...*pod) {
	for _, p := range pods {
		p.onCandidate = c
	}
}

// requireCheck adds the check "errors" to the policy. result may be nil.
func (s *scenario) requireCheck(result func() rollout.Pass) {
	s.channel.Policy.Checks = []string{"errors"}
	s.check = result
}

func (s *scenario) passing() rollout.Pass {
	return rollout.Pass{Step: s.channel.Rollout.Step, At: s.now}
}

func (s *scenario) withoutResult() rollout.Pass { return rollout.Pass{Pending: s.now} }

// ask returns a pod's request, with the member's choice for it.
func (s *scenario) ask(p *pod) (readertable.Report, rollout.Choice) {
	r := readertable.Report{Name: p.name, Request: s.request, Facts: p.facts}
	r.Request.Layers = p.document
	if p.onStable == rejects {
		r.Facts.Stable = "failed"
	}
	return r, rollout.Choose(s.channel, &r)
}

func (s *scenario) getsCandidate(p *pod) bool {
	_, choice := s.ask(p)
	return choice.Rollout != 0 && s.effectOn(p.document) != rollout.Unchanged
}

// report sends the report that follows from a pod's reaction to its release.
func (s *scenario) report(p *pod) {
	r, choice := s.ask(p)
	does := p.onStable
	if s.getsCandidate(p) {
		does = p.onCandidate
		s.reached[p.name] = true
	}
	switch does {
	case works:
		r.State = readertable.Accepted
	case rejects:
		r.State, r.Reason = readertable.Rejected, "check"
	case hangs:
		r.State = readertable.Applying
	case freezes: // Only its member reports, when it sends the document.
		r.State, r.Sent = readertable.Applying, true
	case exits, leaves, drains:
		r.State, r.Facts.Exited = readertable.Leaving, does == exits
	}
	p.quiet = does == freezes || does == exits || does == leaves
	s.deliver(choice.Annotate(r, does != freezes && does != exits, 2))
}

// leave makes a pod say once that it leaves.
func (s *scenario) leave(p *pod) {
	r, choice := s.ask(p)
	r.State = readertable.Leaving
	s.deliver(choice.Annotate(r, true, 2))
	p.quiet = true
}

// start makes a pod announce that it has started, and has no document yet.
func (s *scenario) start(p *pod) {
	r, choice := s.ask(p)
	r.State, r.Started = readertable.Applying, true
	s.deliver(choice.Annotate(r, false, 0))
	p.quiet = false
}

// restart stops a pod gracefully, and starts it again.
func (s *scenario) restart(p *pod) {
	s.leave(p)
	s.run(2 * time.Second)
	s.start(p)
	s.run(2 * time.Second)
}

// tick simulates one second: all readers report, and the leader decides.
func (s *scenario) tick() {
	s.now = s.now.Add(time.Second)
	for _, p := range s.pods {
		if !p.quiet {
			s.report(p)
		}
	}
	if s.check != nil {
		s.passes["errors"] = s.check()
	}
	s.table.Forget(s.now)
	s.apply(s.decide())
}

// run simulates the rollout for a time, or until the rollout ends.
func (s *scenario) run(d time.Duration) {
	for end := s.now.Add(d); s.now.Before(end) && s.running(); {
		s.tick()
	}
}

func (s *scenario) finish() { s.run(maxRunTime) }

func (s *scenario) until(what string, reached func() bool) {
	s.t.Helper()
	for end := s.now.Add(maxRunTime); !reached(); s.tick() {
		if !s.running() || s.now.After(end) {
			s.t.Fatalf("timed out waiting for %s; the status is %q", what, s.status())
		}
	}
}

// untilStep runs until a step has begun. Its readers haven't reported yet.
func (s *scenario) untilStep(step uint64) {
	s.t.Helper()
	s.until(fmt.Sprint("step ", step), func() bool { return s.channel.Rollout.Step == step })
}

// untilBake runs until the first second of a step's bake.
func (s *scenario) untilBake(step uint64) {
	s.t.Helper()
	s.untilStep(step)
	s.until("the bake", func() bool { return s.progress.BakeLeftMillis > 0 })
}

// untilSecondHalf runs until the second half of step 1 has begun.
func (s *scenario) untilSecondHalf() {
	s.t.Helper()
	s.until("the second half of step 1", func() bool { return s.channel.Fleet.Wide })
}

func (s *scenario) untilHalt() {
	s.t.Helper()
	s.until("a halt", func() bool { return s.channel.Fleet.Halted != "" })
}

// status is "step N: what it waits for", "halted: what it waits for", or "state: reason" after the end.
func (s *scenario) status() string {
	r := &s.channel.Rollout
	switch {
	case !s.running():
		return fmt.Sprint(r.State, ": ", r.Reason)
	case s.channel.Fleet.Halted != "":
		return "halted: " + s.progress.Waiting
	}
	return fmt.Sprintf("step %d: %s", r.Step, s.progress.Waiting)
}

func (s *scenario) equal(what string, got, want any) {
	s.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.t.Errorf("%s:\n got %v\nwant %v", what, got, want)
	}
}

func (s *scenario) expect(status string) {
	s.t.Helper()
	s.equal("the status", s.status(), status)
}

// candidateReaders returns the reporting readers that get the candidate now.
func (s *scenario) candidateReaders() (names []string) {
	for _, p := range s.pods {
		if !p.quiet && s.getsCandidate(p) {
			names = append(names, p.name)
		}
	}
	return names
}

func (s *scenario) expectCandidateReaders(names string) {
	s.t.Helper()
	s.equal("the readers with the candidate", cmp.Or(strings.Join(s.candidateReaders(), " "), "nobody"), names)
}

func (s *scenario) expectReached(names string) {
	s.t.Helper()
	s.equal("the readers that ever had the candidate",
		cmp.Or(strings.Join(slices.Sorted(maps.Keys(s.reached)), " "), "nobody"), names)
}
