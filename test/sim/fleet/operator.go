package fleet

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file simulates the ConfigChannel controller around the real decision.Decide. The controller starts a
// rollout for each git commit, and runs the Prometheus checks. A version stands for the content of all keys, and
// times of type int are seconds since the run's start.

const operatorName = "configchannel:pay/live"

// operator holds the state of the ConfigChannel, its controller, and git. world embeds it, along with store, from
// which w.channel (the channel's replicated state) and w.table (the readers' reports) come.
type operator struct {
	resource *v1.ConfigChannel
	status   v1.ConfigChannelStatus
	// round is the last finished run of the Prometheus checks, or nil.
	round *decision.Round
	// ready is the condition Ready.
	ready decision.ConditionReason
	// gitVersion is the version in git.
	gitVersion version
	// keysRevision is the store revision of the last commit.
	keysRevision uint64
	// changedAt is when the operator saw the keys change.
	changedAt     time.Time
	nextReconcile int
	// seenChannelRevision is the channel's revision at the last reconcile.
	seenChannelRevision uint64
	// watchesRollout is set if a rollout was running at the last reconcile.
	watchesRollout bool
	// readers caches the list of readers from the time readersAt, when the channel had readersRevision.
	readers         client.ReaderPage
	readersAt       int
	readersRevision uint64
	// lostStable is the release that was stable before a restore.
	lostStable version
	// These say when the operator and its Prometheus return after a failure.
	operatorDownUntil, prometheusDownUntil int
}

func stepNames(steps []config.Step) (names []string) {
	for _, step := range steps {
		names = append(names, step.String())
	}
	return names
}

func (w *world) setUpOperator(p config.ChannelPolicy) {
	w.resource = &v1.ConfigChannel{
		ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "live"},
		Spec: v1.ConfigChannelSpec{
			Prefix: p.Prefix,
			ChannelSettings: v1.ChannelSettings{
				Steps:   stepNames(p.Steps),
				Bake:    &metav1.Duration{Duration: p.Bake},
				Timeout: &metav1.Duration{Duration: p.Timeout},
			},
		},
	}
	for _, name := range p.Checks {
		w.resource.Spec.Checks = append(w.resource.Spec.Checks, v1.ChannelCheck{Name: name})
	}
}

// commit simulates a git commit that changes the keys to a version.
func (w *world) commit(committed version) {
	w.revision++
	w.gitVersion = committed
	w.keysRevision = w.revision
	w.changedAt = w.time()
	w.nextReconcile = w.now
	for _, a := range w.apps {
		a.commitToBaseline(committed)
	}
}

// runOperator reconciles the ConfigChannel, if a reconcile is due and both the operator and the store are up.
func (w *world) runOperator() {
	if w.now < w.operatorDownUntil {
		w.round = nil // A restarted operator keeps only the resource's status.
		// After its restart, the operator sees the keys as newly changed.
		w.changedAt = w.time()
		return
	}
	// Each step of a rollout changes the channel's revision. The real controller watches a running rollout, so it
	// reacts at once instead of waiting for nextReconcile.
	sawStep := w.watchesRollout && w.channel.Revision != w.seenChannelRevision
	isDue := w.now >= w.nextReconcile || sawStep
	if !isDue || w.now < w.storeDownUntil {
		return
	}
	w.reconcileChannel()
	w.watchesRollout = w.rolloutIsRunning()
	if w.seenChannelRevision != w.channel.Revision {
		w.seenChannelRevision = w.channel.Revision
		w.requeueExports()
	}
}

// reconcileChannel runs the controller once. Each decision returns one action, so it applies that action and
// decides again, until nothing is left to do.
func (w *world) reconcileChannel() {
	w.listReaders()
	for range decision.MaxActions {
		decided := decision.Decide(w.observe())
		w.status = decided.Status
		w.nextReconcile = w.now + seconds(decided.Wait)
		w.postCheckResults(&decided)
		if decided.Query != nil {
			w.runChecks(decided.Query)
		}
		if decided.Action == decision.None {
			w.setReadyCondition(decided.Ready)
			w.checkSyncedStatus()
			w.checkRetryStatus()
			return
		}
		w.log("operator: action %d %s", decided.Action, decided.Reason)
		w.execute(&decided)
	}
}

// observe returns the controller's view of the store.
func (w *world) observe() *decision.Observed {
	observed := &decision.Observed{
		Resource:  w.resource,
		Status:    w.status,
		ClusterID: w.clusterID,
		Round:     w.round,
		Keys: decision.Keys{
			Revision:       w.revision,
			Newest:         w.keysRevision,
			Count:          1,
			Digest:         w.gitVersion.String(),
			Changed:        w.changedAt,
			FromConfigSets: true,
		},
		MatchesLastRollout: w.channel.Rollout.Release.Name == w.gitVersion.String(),
		MatchesStable:      w.channel.Stable.Name == w.gitVersion.String(),
		Now:                w.time(),
		Quiet:              10 * time.Second,
		HasPrometheus:      true,
		Channel:            w.apiChannel(),
		Readers:            w.readers,
	}
	for _, a := range w.apps {
		// After a withdrawal, the controller also reads the ConfigExports, to decide on a retry.
		if a.kind == export && w.channel.Rollout.State == config.RolloutWithdrawn {
			observed.Exports = append(observed.Exports, *a.exports.members[0].resource)
		}
	}
	return observed
}

// apiChannel returns the channel as a client of the store's API gets it.
func (w *world) apiChannel() *client.Channel {
	c := w.channel
	return &client.Channel{
		Name:     c.Name,
		Stable:   c.Stable.Name,
		Previous: c.Previous.Name,
		Held:     c.Held,
		Policy: client.ChannelPolicy{
			Prefix:        c.Policy.Prefix,
			Steps:         stepNames(c.Policy.Steps),
			Checks:        c.Policy.Checks,
			BakeMillis:    new(c.Policy.Bake.Milliseconds()),
			TimeoutMillis: new(c.Policy.Timeout.Milliseconds()),
		},
		Rollout: w.apiRollout(),
	}
}

// apiRollout returns the running or last rollout as a client of the store's API gets it.
func (w *world) apiRollout() *client.Rollout {
	c, r := w.channel, &w.channel.Rollout
	response := &client.Rollout{
		ID:               r.Start,
		State:            client.RolloutState(r.State.String()),
		Release:          r.Release.Name,
		ReleaseRevision:  1,
		By:               r.Starter,
		Reason:           r.Reason,
		Started:          time.UnixMilli(int64(r.StartMillis)),
		Step:             int(r.Step),
		Halted:           c.Fleet.Halted,
		Cause:            client.WithdrawalCause(c.Attempt.Cause),
		Retry:            client.RetryKind(c.Attempt.Retry),
		ScheduledRetries: int(c.Attempt.ScheduledRetries),
		Accepted:         c.Attempt.Accepted,
		Shared:           c.Attempt.Shared,
		NoReplicas:       rollout.HadNoReplicas(r),
		Progress: &client.RolloutProgress{
			Waiting:        w.progress.Waiting,
			AwaitedCheck:   w.progress.AwaitedCheck,
			BakeLeftMillis: w.progress.BakeLeftMillis,
			Readers:        w.progress.Readers,
		},
	}
	if r.EndMillis != 0 {
		response.Ended = time.UnixMilli(int64(r.EndMillis))
	}
	return response
}

// listReaders refreshes the cached list of readers: once per idle interval, after each change of the channel,
// and on every call while the rollout is withdrawn.
func (w *world) listReaders() {
	withdrawn := w.channel.Rollout.State == config.RolloutWithdrawn
	cacheIsFresh := w.readersRevision == w.channel.Revision && w.now-w.readersAt < idleReconcileInterval-1
	if cacheIsFresh && !withdrawn {
		return
	}
	w.readersRevision = w.channel.Revision
	w.readersAt = w.now
	// Only the counts for each document are needed, so ask for as few rows as possible.
	page := w.table.List(&readertable.Query{Namespace: "pay", Channel: "live",
		Stable: w.channel.StableSince, State: readertable.Accepted, Limit: 1}, w.time())
	w.readers = client.ReaderPage{Complete: page.Incomplete == ""}
	for _, d := range page.Documents {
		w.readers.Documents = append(w.readers.Documents, client.DocumentReaders{
			Name: d.Request.Name(), Readers: d.Readers, Working: d.Working, Failing: d.Failing,
			FailingExports: d.FailingExports, Rescued: d.Rescued,
		})
	}
}

func (w *world) setReadyCondition(ready decision.ConditionReason) {
	w.status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: ready.Reason, Message: ready.Message}}
	if ready.Reason != w.ready.Reason {
		w.log("ConfigChannel is %s: %s", ready.Reason, ready.Message)
	}
	w.ready = ready
}

// requeueExports triggers a reconcile of each ConfigExport, after a change of the channel. A change of the exports'
// pods triggers none, as if the operator lacked the permission to watch workloads.
func (w *world) requeueExports() {
	for _, a := range w.apps {
		if a.kind == export {
			a.exports.nextReconcile = w.now
		}
	}
}

// execute applies the action that the ConfigChannel's decision returned. The last argument of writeRequested
// names who starts a rollout, so it is empty for other actions.
func (w *world) execute(decided *decision.Next) {
	c := w.channel
	cause := config.WithdrawalCause(decided.Cause)
	switch decided.Action {
	case decision.SetPolicy:
		policy := c.Policy
		policy.Steps = nil
		for _, name := range decided.Policy.Steps {
			step, _ := config.ParseStep(name) // The simulator wrote it.
			policy.Steps = append(policy.Steps, step)
		}
		next, err := rollout.SetPolicy(c, policy, nil)
		if err != nil {
			w.fail("the operator set a policy that the store refuses: %v", err)
			return
		}
		w.status.ClusterID = w.clusterID
		w.writeRequested(next, "")
	case decision.Start, decision.StartNow:
		w.start(operatorName, client.StartOptions{Now: decided.Action == decision.StartNow, Revert: decided.Revert})
	case decision.Retry:
		next, err := rollout.Retry(c, config.RetryKind(decided.Retry))
		if err != nil {
			w.fail("the operator asked for a retry that the store refuses: %v", err)
			return
		}
		w.writeRequested(next, operatorName)
	case decision.Promote:
		w.writeRequested(rollout.Complete(c, "it was promoted on request"), "")
	case decision.Withdraw:
		w.writeRequested(rollout.Withdraw(c, decided.Reason, cause), "")
	case decision.FailCheck:
		w.writeRequested(rollout.Fail(c, decided.Reason, cause), "")
		w.checkEnd()
	case decision.Hold:
		// A held channel serves no reader, as after a restore that lacks the stable release.
		w.writeRequested(rollout.Hold(c, decided.Reason), "")
		w.at(w.now+60, "a person ends the hold", w.startByHand)
	default:
		w.fail("the operator took the unexpected action %d", decided.Action)
	}
}

// postCheckResults gives the store's leader the results of the last round of Prometheus checks (passed, or still
// pending). It sets the round's Posted, which shows the next decision that the leader has them.
func (w *world) postCheckResults(decided *decision.Next) {
	for _, check := range decided.Passed {
		w.passes[check] = rollout.Pass{Step: uint64(w.round.Step), At: w.time()}
		w.round.Posted = true
	}
	for _, check := range decided.Pending {
		pass := w.passes[check]
		pass.Pending = w.time()
		w.passes[check] = pass
		w.round.Posted = true
	}
}

// runChecks runs a new round of Prometheus checks, and schedules a reconcile for its results.
func (w *world) runChecks(next *decision.Round) {
	answer := w.queryPrometheus(next.Readers)
	next.Finish([]decision.QueryResult{answer}, w.round)
	w.round = next
	w.nextReconcile = w.now + 1
}

// queryPrometheus simulates a check's query. It fails for the named pods that serve errors.
func (w *world) queryPrometheus(readers []string) (answer decision.QueryResult) {
	if w.now < w.prometheusDownUntil {
		return decision.QueryResult{Problem: "Prometheus doesn't answer"}
	}
	for _, a := range w.apps {
		for _, p := range a.protectedWorkload.pods {
			if p.servesErrors() && slices.Contains(readers, p.name) {
				answer.Failing = append(answer.Failing, p.name)
			}
		}
	}
	return answer
}
