package configset

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// This file simulates one shared change among 200 services, all with default settings. The importer's decision, the
// headers, the leader's table and the leader's decision are real. Each service's own channel is a model.

var importSeeds = flag.Uint64("import-seeds", 20, "seeds of each kind of change in TestImportSimulation")

const (
	simServices = 200
	simTick     = 5 * time.Second
	// simFaultTime is how long teams and faults are active, and simLimit is when everything must have ended.
	simFaultTime, simLimit = 4 * time.Hour, 8 * time.Hour
	// A default service bakes four steps of 5 minutes. Its trial and first retry take simWithdrawal to fail.
	simBakes, simWithdrawal = 20 * time.Minute, 3 * time.Minute

	oldValue, newValue = "old", "new"
)

// simContent is a service's keys: the imported value, and the team's last commit.
type simContent struct {
	imported string
	commit   int
	isBad    bool
}

type simService struct {
	name         string
	keys, stable simContent
	// trying is the content of the own channel's last rollout, whose result is due at resultAt.
	trying      simContent
	resultAt    time.Time
	isWithdrawn bool
	// approval delays each own rollout.
	approval                 time.Duration
	pausedUntil, brokenUntil time.Time
	revertAt                 time.Time

	status  v1.ImportStatus
	verdict store.Verdict
	// hadTrial is set once the own channel has tried the new value. gaveWay is set if the import then yielded to
	// its team or became overdue, so that the source needed another canary.
	hadTrial, gaveWay bool
}

type importSim struct {
	t        *testing.T
	random   *rand.Rand
	isBad    bool
	now      time.Time
	services []*simService

	source    *config.Channel
	table     *readertable.Table
	timers    rollout.Timers
	waiting   string
	downUntil time.Time
	// counts has the number of each kind of event and state, to show that the seeds reach them.
	counts map[string]int
}

func newImportSim(t *testing.T, seed uint64, isBad bool, counts map[string]int) *importSim {
	s := &importSim{t: t, random: rand.New(rand.NewPCG(seed, 0)), isBad: isBad, now: time.Unix(1e9, 0), counts: counts}
	s.source = &config.Channel{
		Policy:      config.DefaultChannelPolicy("kafka/"),
		Stable:      config.ReleaseRef{Name: oldValue, CreateRevision: 1},
		StableSince: 1,
	}
	s.table = readertable.NewTable(1<<30, s.now)
	for i := range simServices {
		service := &simService{name: fmt.Sprintf("configset:team/s%d-%d", seed, i), keys: simContent{imported: oldValue}}
		service.stable = service.keys
		service.verdict = verdictOf("", noDocument)
		if s.random.IntN(20) == 0 {
			service.approval = s.upTo(time.Hour)
		}
		s.services = append(s.services, service)
	}
	return s
}

func (s *importSim) upTo(d time.Duration) time.Duration {
	return time.Duration(s.random.Int64N(int64(d)))
}

// happens reports whether an event with a mean interval occurs in this tick.
func (s *importSim) happens(event string, every time.Duration) bool {
	if s.upTo(every) >= simTick {
		return false
	}
	s.counts[event]++
	return true
}

func (s *importSim) injectFaults() {
	if s.happens("elections", 40*time.Minute) {
		s.table = readertable.NewTable(1<<30, s.now)
	}
	if s.happens("restarts", 40*time.Minute) {
		s.downUntil = s.now.Add(s.upTo(3 * time.Minute))
		for _, service := range s.services {
			service.verdict = verdictOf(service.status.State, noDocument)
		}
	}
	for _, service := range s.services {
		switch {
		case s.happens("pauses", 24*time.Hour):
			service.pausedUntil = s.now.Add(s.upTo(time.Hour))
		case s.happens("broken deploys", 24*time.Hour):
			service.brokenUntil = s.now.Add(s.upTo(time.Hour))
		case s.now.Before(service.pausedUntil), s.now.Before(s.downUntil), service.keys.isBad:
		case s.happens("good commits", 5*time.Hour):
			service.keys.commit++
		case s.happens("bad commits", 15*time.Hour):
			service.keys.isBad = true
			service.revertAt = s.now.Add(s.upTo(time.Hour))
		}
	}
}

// report sends a service's verdict as a member would, and returns the offer.
func (s *importSim) report(service *simService) offer {
	v := service.verdict
	state := readertable.State(v.State)
	facts, err := readertable.ParseFacts(v.Facts.String(), state)
	if err != nil {
		s.t.Fatalf("the store refuses the verdict %+v: %v", v, err)
	}
	report := readertable.Report{Name: service.name, State: state, Facts: facts}
	report.Request = readertable.Request{Namespace: "platform", Channel: "kafka", Layers: "kafka/"}
	choice := rollout.Choose(s.source, &report)
	report = choice.Annotate(report, v.ETag == choice.Release, 1)
	s.table.Add(&readertable.Batch{Imports: []readertable.Report{report}}, s.now)
	o := offer{etag: choice.Release, isCandidate: choice.Rollout != 0, timeout: s.source.Policy.Timeout}
	if s.isRunning() {
		o.rollout = int64(s.source.Rollout.Start)
	}
	return o
}

func (s *importSim) isRunning() bool { return s.source.Rollout.State == config.RolloutRunning }

func (s *importSim) reconcile(service *simService) {
	in := &importObserved{last: service.status, offer: s.report(service), ready: v1.ReasonSynced, now: s.now}
	if s.now.Before(service.pausedUntil) {
		in.ready = v1.ReasonSyncPaused
	} else if !s.now.Before(service.revertAt) {
		service.keys.isBad = false
	}
	for range 3 {
		keys, stable := service.keys, service.stable
		in.stable = sourceRelease{name: s.source.Stable.Name, etag: s.source.Stable.Name}
		in.stable.isStored = keys.imported == in.stable.name
		in.candidate = sourceRelease{name: newValue, isStored: in.offer.isCandidate && keys.imported == newValue}
		in.own = ownProgress{
			channels:         []string{"prod"},
			isImportPending:  keys.imported != stable.imported,
			areOthersPending: keys.commit != stable.commit || keys.isBad,
			bakes:            simBakes + 5*time.Minute,
		}
		if service.isWithdrawn && service.trying == keys {
			in.own.withdrawal = "a trial pod crashed"
		}
		d := decideImport(in)
		if d.write == nil {
			s.conclude(service, d)
			return
		}
		if in.ready != v1.ReasonSynced {
			s.t.Fatalf("the paused %s writes its keys", service.name)
		}
		service.keys.imported = d.write.name
		if s.random.IntN(20) == 0 {
			s.counts["lost statuses"]++
			return
		}
	}
	s.t.Fatalf("%s keeps writing", service.name)
}

func (s *importSim) conclude(service *simService, d importDecision) {
	if d.status.State != service.status.State {
		s.counts[string(d.status.State)]++
	}
	service.status = d.status
	if service.hadTrial && s.isRunning() && d.verdict.Facts.Skip != "" {
		service.gaveWay = true
	}
	if d.verdict != service.verdict {
		service.verdict = d.verdict
		s.report(service)
	}
}

// runOwnChannel advances a service's own rollout, and checks what it carries.
func (s *importSim) runOwnChannel(service *simService) {
	keys := service.keys
	isSharedChange := keys.imported != service.stable.imported
	isTeamChange := keys.commit != service.stable.commit || keys.isBad
	hasCandidate := keys.imported == newValue && s.source.Stable.Name != newValue
	if isSharedChange && isTeamChange && hasCandidate {
		s.t.Fatalf("the change of %s's team waits for the source's candidate", service.name)
	}
	fails := keys.isBad || (s.isBad && keys.imported == newValue)
	if keys != service.trying {
		service.trying = keys
		service.isWithdrawn = false
		service.resultAt = s.now.Add(service.approval + simBakes + s.upTo(4*time.Minute))
		if fails {
			service.resultAt = s.now.Add(service.approval + simWithdrawal)
		}
	}
	service.hadTrial = service.hadTrial || keys.imported == newValue
	switch {
	case keys == service.stable, s.now.Before(service.resultAt), s.now.Before(service.brokenUntil):
	case fails:
		service.isWithdrawn = true
	default:
		service.stable = keys
	}
}

func (s *importSim) tick() {
	s.now = s.now.Add(simTick)
	if !s.now.Before(s.downUntil) {
		for _, i := range s.random.Perm(len(s.services)) {
			s.reconcile(s.services[i])
			s.runOwnChannel(s.services[i])
		}
	}
	s.table.Forget(s.now)
	if !s.isRunning() {
		return
	}
	in := rollout.Input{
		Channel: s.source,
		Readers: s.table.Channel("platform", "kafka"),
		Effects: map[*readertable.Request]rollout.Effect{},
		Now:     s.now,
	}
	for _, request := range in.Readers.Requests() {
		in.Effects[request] = rollout.Changed
	}
	d := rollout.Decide(in, s.timers)
	s.timers = d.Timers
	s.waiting = d.Progress.Waiting
	s.source = cmp.Or(d.Next, s.source)
}

// run lets the teams work for a while, starts the shared change, and runs until every service has come to rest.
func (s *importSim) run() {
	began := s.now
	for s.now.Sub(began) < 30*time.Minute {
		s.injectFaults()
		s.tick()
	}
	s.source = rollout.Start(s.source, config.ReleaseRef{Name: newValue, CreateRevision: 2}, false)
	s.source.Rollout.Start = 3
	isUnsettled := func(service *simService) bool {
		hasStable := service.stable == service.keys && service.keys.imported == s.source.Stable.Name
		return !hasStable || service.status.State != v1.ImportCurrent
	}
	for s.isRunning() || slices.ContainsFunc(s.services, isUnsettled) {
		if s.now.Sub(began) > simLimit {
			s.t.Fatalf("no end after %v: the source is %v, and waits for %q", simLimit, s.source.Rollout.State, s.waiting)
		}
		if s.isRunning() && s.now.Sub(began) < simFaultTime {
			s.injectFaults()
		}
		s.tick()
	}
}

func (s *importSim) check() {
	r := s.source.Rollout
	if !s.isBad {
		if r.State != config.RolloutCompleted {
			s.t.Fatalf("the good change was %v: %s", r.State, r.Reason)
		}
		return
	}
	trials, verdicts := 0, 0
	for _, service := range s.services {
		if service.hadTrial {
			trials++
		}
		if service.hadTrial && !service.gaveWay {
			verdicts++
		}
	}
	s.counts[fmt.Sprint("bad changes with trials in ", trials, " services")]++
	if r.State != config.RolloutWithdrawn || r.Step != 1 || verdicts > 1 {
		s.t.Fatalf("the bad change was %v in step %d, and %d services tried it without giving way; want withdrawn, 1 and 1",
			r.State, r.Step, verdicts)
	}
}

func TestImportSimulation(t *testing.T) {
	tier.Long(t)
	counts := map[string]int{}
	for seed := range *importSeeds {
		for _, isBad := range []bool{false, true} {
			t.Run(fmt.Sprintf("seed %d, bad %t", seed, isBad), func(t *testing.T) {
				s := newImportSim(t, seed, isBad, counts)
				s.run()
				s.check()
			})
		}
	}
	t.Log(counts)
}
