package decision_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// The tests in rules_*_test.go are tables, with a row for each rule of the manual. A row edits an idle channel,
// calls Decide once, and compares the result. This file has their helpers. Keys, their digest and their release
// share a name: a, b, c or x, in the order of their writes.

const (
	quiet = 10 * time.Second

	running   = store.RolloutRunning
	completed = store.RolloutCompleted
	withdrawn = store.RolloutWithdrawn
	undone    = store.RolloutUndone
)

var (
	epoch = time.Unix(1e9, 0)
	// rolloutIDs has the revision at which each release's rollout starts. Its keys were written just before.
	rolloutIDs = map[string]uint64{"a": 10, "b": 20, "c": 30, "x": 40}
)

// edit changes what the operator observes.
type edit func(*decision.Observed)

// given is a row's situation, as edits of a channel whose keys and stable release are a.
type given []edit

func (edits given) observed() *decision.Observed {
	o := &decision.Observed{
		Resource: &v1.ConfigChannel{
			ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "live"},
			Spec:       v1.ConfigChannelSpec{Prefix: "app/"},
		},
		Status:    v1.ConfigChannelStatus{ClusterID: "1", CaughtUpClusterID: "1"},
		Channel:   &store.Channel{Name: "live", Policy: store.ChannelPolicy{Prefix: "app/"}},
		ClusterID: "1", Now: epoch.Add(time.Hour), Quiet: quiet, HasPrometheus: true,
	}
	all(keys("a"), rollout("a", completed, "a"), all(edits...))(o)
	if o.Channel != nil && o.Channel.Rollout != nil {
		o.MatchesLastRollout = o.Channel.Rollout.Release == o.Keys.Digest && o.Channel.Rollout.ReleaseRevision != 0
		o.MatchesStable = o.Channel.Stable == o.Keys.Digest
	}
	return o
}

func all(edits ...edit) edit {
	return func(o *decision.Observed) {
		for _, apply := range edits {
			apply(o)
		}
	}
}

// keys sets keys that last changed long ago.
func keys(name string) edit {
	return func(o *decision.Observed) {
		o.Keys = decision.Keys{Revision: 50, Newest: rolloutIDs[name] - 1, Count: 1, Digest: name, Changed: epoch}
	}
}

func committed(o *decision.Observed) { o.Keys.FromConfigSets = true }

func changedAgo(d time.Duration) edit {
	return func(o *decision.Observed) { o.Keys.Changed = o.Now.Add(-d) }
}

func startOf(release string) time.Time {
	return epoch.Add(time.Duration(rolloutIDs[release]) * time.Second)
}

// inStore sets the channel's last rollout, which the operator started, and its stable release.
func inStore(release string, state store.RolloutState, stable string) edit {
	return func(o *decision.Observed) {
		o.Channel.Stable = stable
		o.Channel.Rollout = &store.Rollout{
			ID: rolloutIDs[release], Started: startOf(release), Release: release, ReleaseRevision: 1, State: state,
			By: "configchannel:pay/live", Step: 1, Steps: "1,100%", Reason: "its reason",
		}
	}
}

// inStatus sets the status's record of the last rollout.
func inStatus(release string, state store.RolloutState, stable string) edit {
	return func(o *decision.Observed) {
		o.Status.Rollout = &v1.ChannelRollout{
			ID: int64(rolloutIDs[release]), StartedTime: metav1.NewMicroTime(startOf(release)),
			Release: release, State: string(state),
			Stable: stable, Digest: release, Reason: "the recorded reason",
		}
	}
}

// rollout sets the last rollout in both places.
func rollout(release string, state store.RolloutState, stable string) edit {
	return all(inStore(release, state, stable), inStatus(release, state, stable))
}

func noRecord(o *decision.Observed)         { o.Status.Rollout = nil }
func noRollout(o *decision.Observed)        { o.Channel.Rollout, o.Channel.Stable = nil, "" }
func noChannel(o *decision.Observed)        { o.Channel = nil }
func noPrometheus(o *decision.Observed)     { o.HasPrometheus = false }
func paused(o *decision.Observed)           { o.Resource.Spec.ReconcilePolicy = v1.ReconcilePaused }
func waitWhileRunning(o *decision.Observed) { o.Resource.Spec.WhileRunning = v1.WhileRunningWait }
func withApprovers(o *decision.Observed)    { o.Channel.Policy.Approvers = []string{"team:pay"} }
func unapproved(o *decision.Observed)       { o.Channel.Rollout.AwaitsApproval = true }
func halted(o *decision.Observed)           { o.Channel.Rollout.Halted = "reader old rejected the candidate" }
func byPerson(o *decision.Observed)         { o.Channel.Rollout.By = "admin" }

// documents sets what the leader knows of the readers.
func documents(list ...store.DocumentReaders) edit {
	return func(o *decision.Observed) { o.Readers.Complete, o.Readers.Documents = true, list }
}

var noReaderWorks = documents(store.DocumentReaders{Name: "app/", Readers: 2, Failing: 2})

// want is a row's expected result.
type want struct {
	action decision.Action
	// reason is that of a withdrawal or a hold.
	reason string
	cause  store.WithdrawalCause
	retry  store.RetryKind
	// ready is the reason of Ready. events, passed and pending are lists, joined by spaces.
	ready, events, passed, pending string
	// queries is set if a round of checks begins.
	queries bool
	// behind is set while the resource hasn't caught up with the cluster, so that its readers wait.
	behind bool

	// The rest counts only if it is set. says is a part of Ready's message.
	says   string
	record string
	wait   time.Duration
}

type rule struct {
	name  string
	given given
	want  want
}

func describeRecord(r *v1.ChannelRollout) string {
	if r == nil {
		return "none"
	}
	text := fmt.Sprintf("%s %s, stable %s, settles %q", r.Release, r.State, r.Stable, r.Digest)
	if r.Overrides {
		text += ", overrides"
	}
	if r.Guarded {
		text += ", guarded"
	}
	if r.Retry > 0 {
		text += fmt.Sprint(", retry ", r.Retry)
	}
	if r.NextRetryTime != nil {
		text += fmt.Sprint(", next retry after ", r.NextRetryTime.Sub(r.WithdrawnTime.Time))
	}
	if r.Replaced > 0 {
		text += fmt.Sprint(", replaced ", r.Replaced)
	}
	return text
}

func checkRules(t *testing.T, rules []rule) {
	for _, r := range rules {
		t.Run(r.name, func(t *testing.T) {
			o := r.given.observed()
			next := decision.Decide(o)
			if !reflect.DeepEqual(o, r.given.observed()) {
				t.Error("Decide changed its input")
			}
			if got := summarize(o, next, r.want); got != r.want {
				t.Errorf("\n got %+v\nwant %+v", got, r.want)
			}
		})
	}
}

// summarize fills the optional fields that the row asks for.
func summarize(o *decision.Observed, next decision.Next, asked want) want {
	var events []string
	for _, event := range append(next.Notices, next.Warnings...) {
		events = append(events, event.Reason)
	}
	got := want{
		action: next.Action, ready: next.Ready.Reason, events: strings.Join(events, " "),
		passed: strings.Join(next.Passed, " "), pending: strings.Join(next.Pending, " "),
		queries: next.Query != nil, behind: next.Status.CaughtUpClusterID != o.ClusterID, says: asked.says,
	}
	if next.Action != decision.None {
		got.reason = next.Reason
		got.cause = next.Cause
		got.retry = next.Retry
	}
	if !strings.Contains(next.Ready.Message, asked.says) {
		got.says = next.Ready.Message
	}
	if asked.record != "" {
		got.record = describeRecord(next.Status.Rollout)
	}
	if asked.wait != 0 {
		got.wait = next.Wait
	}
	return got
}
