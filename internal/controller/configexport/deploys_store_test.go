package configexport

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	deployBake    = 40 * time.Second
	deployTimeout = time.Minute
)

// chartKeys is the content of the store's keys, or of a release: one value, under the name of the original.
type chartKeys struct{ original, value string }

// valueFor returns the value that the exports of an original read, or "".
func (k chartKeys) valueFor(original string) string {
	if k.original != original {
		return ""
	}
	return k.value
}

// deployStore is the store of TestRandomDeploys. It keeps its records in memory, and leaves every decision about a
// rollout to the real code of a store's leader.
type deployStore struct {
	isDown       bool
	revision     uint64
	keys         chartKeys
	keysRevision uint64
	keysChanged  time.Time
	releases     map[string]chartKeys
	channel      *config.Channel
	// isAtFirstRelease is set while the stable release is stable only because the channel had none.
	isAtFirstRelease bool

	// The remaining fields are the leader's memory.
	readers *readertable.Table
	timers  rollout.Timers
	waiting string
	reports uint64
}

// reset deletes the keys and the releases, as the deletion of a protected chart does.
func (s *deployStore) reset() {
	*s = deployStore{revision: s.revision + 1, releases: map[string]chartKeys{}}
	first, _ := config.ParseStep("1")
	last, _ := config.ParseStep("100%")
	s.channel = &config.Channel{Name: chartName, Policy: config.ChannelPolicy{
		Prefix: chartName + "/", Steps: []config.Step{first, last},
		Bake: deployBake, Timeout: deployTimeout, Silence: silence,
	}}
	s.elect()
}

func (s *deployStore) elect() {
	s.readers = readertable.NewTable(1<<30, time.Now())
	s.timers = rollout.Timers{}
}

func (s *deployStore) stableKeys() chartKeys { return s.releases[s.channel.Stable.Name] }

func (s *deployStore) lastRolloutKeys() chartKeys { return s.releases[s.channel.Rollout.Release.Name] }

func (s *deployStore) isRollingOut() bool { return s.channel.Rollout.State == config.RolloutRunning }

func (s *deployStore) putKeys(keys chartKeys) {
	if keys != s.keys {
		s.revision++
		s.keys = keys
		s.keysRevision = s.revision
		s.keysChanged = time.Now()
	}
}

// putChannel stores the channel's next record, and fills in the fields that the state machine sets.
func (s *deployStore) putChannel(next *config.Channel) {
	s.revision++
	next.Revision = s.revision
	if next.Stable != s.channel.Stable {
		next.StableSince = s.revision
		s.isAtFirstRelease = s.channel.Stable.Name == ""
	}
	r := &next.Rollout
	if r.Start == 0 {
		r.Start = s.revision
		r.StartMillis = uint64(time.Now().UnixMilli())
		r.Starter = "configchannel:/" + chartName
	}
	if r.State != config.RolloutRunning && r.EndMillis == 0 {
		r.EndMillis = uint64(time.Now().UnixMilli())
	}
	s.channel = next
}

func (s *deployStore) startRollout(skipsSteps, isRevert bool) {
	release := config.ReleaseRef{Name: fmt.Sprint("r", s.keysRevision), CreateRevision: s.keysRevision}
	if s.keys == s.stableKeys() {
		release = s.channel.Stable
	}
	s.releases[release.Name] = s.keys
	next := rollout.Start(s.channel, release, skipsSteps)
	if isRevert {
		next = rollout.MarkRevert(next)
	}
	s.putChannel(next)
}

func (s *deployStore) runLeader() {
	s.readers.Forget(time.Now())
	if s.isDown || !s.isRollingOut() {
		return
	}
	in := rollout.Input{
		Channel: s.channel, Now: time.Now(),
		Readers: s.readers.Channel(chartName, chartName),
		Effects: map[*readertable.Request]rollout.Effect{},
		Reverts: s.releases[s.channel.Previous.Name] == s.lastRolloutKeys(),
	}
	for _, request := range in.Readers.Requests() {
		in.Effects[request] = rollout.Unchanged
		if s.lastRolloutKeys().valueFor(request.Layers) != s.stableKeys().valueFor(request.Layers) {
			in.Effects[request] = rollout.Changed
		}
	}
	decided := rollout.Decide(in, s.timers)
	s.timers = decided.Timers
	s.waiting = decided.Progress.Waiting
	if decided.Next != nil {
		s.putChannel(decided.Next)
	}
}

// describeChannel returns the channel as the store's API does.
func (s *deployStore) describeChannel() *store.Channel {
	c := s.channel
	described := &store.Channel{
		Name: c.Name, Stable: c.Stable.Name, Previous: c.Previous.Name, Revision: c.Revision,
		Policy: store.ChannelPolicy{
			Prefix: c.Policy.Prefix, Steps: []string{"1", "100%"},
			BakeMillis: new(deployBake.Milliseconds()), TimeoutMillis: new(deployTimeout.Milliseconds()),
		},
	}
	r := &c.Rollout
	if r.Start == 0 {
		return described
	}
	described.Rollout = &store.Rollout{
		ID: r.Start, State: store.RolloutState(r.State.String()), By: r.Starter, Reason: r.Reason, Step: int(r.Step),
		Release: r.Release.Name, ReleaseRevision: r.Release.CreateRevision,
		Started: time.UnixMilli(int64(r.StartMillis)), Halted: c.Fleet.Halted,
		Cause: store.WithdrawalCause(c.Attempt.Cause), Accepted: c.Attempt.Accepted, Shared: c.Attempt.Shared,
		Retry: store.RetryKind(c.Attempt.Retry), ScheduledRetries: int(c.Attempt.ScheduledRetries),
		Progress: &store.RolloutProgress{Waiting: s.waiting},
	}
	if r.EndMillis != 0 {
		described.Rollout.Ended = time.UnixMilli(int64(r.EndMillis))
	}
	return described
}

// describeReaders returns the readers' counts as the store's API does.
func (s *deployStore) describeReaders() store.ReaderPage {
	query := &readertable.Query{Namespace: chartName, Channel: chartName, Stable: s.channel.StableSince, Limit: 1}
	page := s.readers.List(query, time.Now())
	described := store.ReaderPage{Complete: page.Incomplete == ""}
	for _, d := range page.Documents {
		described.Documents = append(described.Documents, store.DocumentReaders{
			Name: d.Request.Name(), Readers: d.Readers, Working: d.Working, Failing: d.Failing,
			FailingExports: d.FailingExports, Rescued: d.Rescued,
		})
	}
	return described
}

// RoundTrip serves the only request that a ConfigSet's verdict needs, which compares a release with the keys.
func (s *deployStore) RoundTrip(request *http.Request) (*http.Response, error) {
	if !strings.HasPrefix(request.URL.Path, "/v1/diff/") {
		return nil, fmt.Errorf("the model of the store doesn't serve %s", request.URL)
	}
	body := `{"changes": [{}]}`
	if s.releases[request.URL.Query().Get("from-release")] == s.keys {
		body = `{"changes": []}`
	}
	header := http.Header{"Content-Type": {"application/json"}, "Conclave-Revision": {fmt.Sprint(s.revision)}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// deploySource is one export's client of a deployStore.
type deploySource struct {
	*deployStore
	export *v1.ConfigExport
	// isKilled reports whether the operator has died in the middle of its reconcile.
	isKilled func() bool
}

func (s deploySource) contentOf(keys chartKeys) content {
	found := filesOfMode(cmp.Or(keys.valueFor(s.export.Spec.CopyOf), noKeys))
	return content{files: found, keyCounts: []int{len(found)}, revision: s.revision}
}

func (s deploySource) read(_ context.Context, release string) (content, error) {
	release = cmp.Or(release, s.channel.Stable.Name)
	keys, exists := s.releases[release]
	if !exists {
		return content{}, errNoRelease
	}
	found := s.contentOf(keys)
	found.release = release
	return found, nil
}

func (s deploySource) readLiveKeys(context.Context) (content, error) { return s.contentOf(s.keys), nil }

func (s deploySource) readChannel(context.Context) store.Channel { return *s.describeChannel() }

func (s deploySource) lastRollout(context.Context) store.Rollout {
	return *cmp.Or(s.describeChannel().Rollout, new(store.Rollout))
}

func (s deploySource) report(_ context.Context, v store.Verdict) (*store.Document, error) {
	if s.isDown || s.isKilled() {
		return nil, errStoreDown
	}
	if s.channel.Stable.Name == "" {
		return nil, errNoRelease
	}
	f := v.Facts
	s.reports++
	report := readertable.Report{
		Name:    trial.ReaderName(chartName, s.export.Name),
		Number:  s.reports,
		Request: readertable.Request{Namespace: chartName, Channel: chartName, Layers: s.export.Spec.CopyOf},
		State:   readertable.State(cmp.Or(v.State, store.ReaderApplying)),
		Reason:  string(v.Reason),
		Started: v.ETag == "" && v.State == store.ReaderApplying,
		Facts: readertable.Facts{
			Kind: string(f.Kind), Stable: string(f.Stable), Waiting: string(f.Waiting), Pods: f.Pods,
			Exited: f.Exited, Unverified: f.Unverified, NoTrial: f.NoTrial, Trial: f.Trial, Deleted: f.Deleted,
			Cause: string(f.Cause), Group: f.Group, Update: string(f.Update), NoReplicas: f.NoReplicas,
		},
	}
	choice := rollout.Choose(s.channel, &report)
	reply := s.documentFor(choice)
	report = choice.Annotate(report, reply.ETag == v.ETag, s.revision)
	s.readers.Add(&readertable.Batch{Reports: []readertable.Report{report}}, time.Now())
	return reply, nil
}

func (s deploySource) documentFor(choice rollout.Choice) *store.Document {
	original := s.export.Spec.CopyOf
	value := s.releases[choice.Release].valueFor(original)
	d := &store.Document{
		ETag:      cmp.Or(value, noKeys),
		Release:   choice.Release,
		Candidate: choice.Rollout != 0 && value != s.stableKeys().valueFor(original),
		Channel:   store.ChannelAdvice{Level: feature.MinLevel, Bake: deployBake, Timeout: deployTimeout, Silence: silence},
	}
	if d.Candidate {
		d.Channel.Last = choice.Last
		d.Channel.Rescue = choice.Rescue
		d.Channel.Revert = choice.Revert
		d.Channel.NeedsTrial = choice.NeedsTrial
	}
	if s.isRollingOut() {
		d.Channel.Rollout = s.channel.Rollout.Start
	}
	return d
}
