package decision_test

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// reconcile keeps the status of one decision for the next.
func reconcile(o *decision.Observed) {
	o.MatchesLastRollout = o.Channel.Rollout.Release == o.Keys.Digest
	o.Status = decision.Decide(o).Status
}

// ends withdraws the store's rollout now.
func ends(cause store.WithdrawalCause) edit {
	return func(o *decision.Observed) {
		r := o.Channel.Rollout
		r.State, r.Cause, r.Ended = withdrawn, cause, o.Now
	}
}

// bFailed withdraws the keys b now, while all readers work.
func bFailed(cause store.WithdrawalCause) edit {
	return all(keys("b"), rollout("b", running, "a"), allWork, ends(cause))
}

// retried starts a retry in the store.
func retried(kind store.RetryKind) edit {
	return func(o *decision.Observed) {
		r := o.Channel.Rollout
		r.ID++
		r.State, r.Cause, r.Retry = running, "", kind
	}
}

func retriesSoFar(n int) edit {
	return func(o *decision.Observed) { o.Channel.Rollout.ScheduledRetries = n }
}

func retriesAllowed(n int32) edit {
	return func(o *decision.Observed) { o.Resource.Spec.Retries = &n }
}

func newLeader(o *decision.Observed) { o.Readers.Complete = false }

var (
	allWork        = documents(store.DocumentReaders{Name: "app/", Readers: 2, Working: 2})
	oneIsSick      = documents(store.DocumentReaders{Name: "app/", Readers: 2, Working: 1, Failing: 1})
	allStart       = documents(store.DocumentReaders{Name: "app/", Readers: 2})
	oneIsApplying  = documents(store.DocumentReaders{Name: "app/", Readers: 2, Working: 1})
	oneExportFails = documents(store.DocumentReaders{Name: "app/", Readers: 2, Working: 1, Failing: 1, FailingExports: 1})

	neverWorked  = bFailed(store.CauseNeverWorked)
	inconclusive = bFailed(store.CauseInconclusive)
	evidence     = bFailed(store.CauseEvidence)

	retriesOnSchedule = want{action: decision.Retry, retry: store.RetryScheduled, ready: "Withdrawn"}
	retriesAtOnce     = want{action: decision.Retry, retry: store.RetryOutage, ready: "Withdrawn"}
	awaitsOutage      = want{ready: "Withdrawn", says: "only if readers begin to fail on the stable release"}
	staysWithdrawn    = want{ready: "Withdrawn", says: "The keys still hold its values. Readers get release a."}
)

func TestRulesOfScheduledRetries(t *testing.T) {
	nextAfter := func(pause string) want {
		return want{ready: "Withdrawn", record: `b withdrawn, stable a, settles "b", next retry after ` + pause}
	}
	waitsFor := func(what string) want { return want{ready: "Withdrawn", says: "Retry 1 of 3 waits for " + what} }
	due, later := after(time.Minute), after(time.Hour)
	deleted := func(o *decision.Observed) { o.Channel.Rollout.ReleaseRevision = 0 }
	checkRules(t, []rule{
		{"the message says when the next try comes", given{neverWorked, after(57 * time.Second)},
			want{ready: "Withdrawn", says: "Retry 1 of 3 comes at 2001-09-09T02:47:40Z.", wait: 3 * time.Second}},
		{"a trial pod that never worked is tried again after a minute", given{neverWorked, due}, retriesOnSchedule},
		{"then after three", given{neverWorked, retriesSoFar(1), due}, nextAfter("3m0s")},
		{"then after nine", given{neverWorked, retriesSoFar(2), due}, nextAfter("9m0s")},
		{"and no more", given{neverWorked, retriesSoFar(3), later}, awaitsOutage},
		{"unless the spec allows it", given{neverWorked, retriesSoFar(3), retriesAllowed(4)}, nextAfter("9m0s")},
		{"retries: 0 allows none", given{neverWorked, retriesAllowed(0), later}, awaitsOutage},
		{"evidence has none", given{evidence, later}, awaitsOutage},
		{"nor has a guarded channel", given{neverWorked, withApprovers, later}, awaitsOutage},
		{"nor a paused one", given{neverWorked, paused, later}, want{ready: "SyncPaused"}},
		{"nor a release that somebody deleted", given{neverWorked, deleted, later}, staysWithdrawn},
		{"keys equal to the stable release end the retries", given{neverWorked, reconcile, keys("a"), later}, starts},

		{"without replicas it is put off", given{neverWorked, documents(), later},
			waitsFor("a reader, or a workload with replicas")},
		{"and until a new leader knows the readers", given{neverWorked, newLeader, due}, waitsFor("the leader")},
		{"an inconclusive withdrawal is tried again", given{inconclusive, due}, retriesOnSchedule},
		{"also beside a sick reader, which may need the change", given{inconclusive, oneIsSick, due}, retriesOnSchedule},
		{"but only once each document has a working reader", given{inconclusive, allStart, due},
			waitsFor(`a reader of "app/" to work again`)},
		{"or 10 minutes later", given{inconclusive, allStart, after(11 * time.Minute)}, retriesOnSchedule},
		{"readers that failed before the last try needn't recover",
			given{inconclusive, noReaderWorks, retried(store.RetryOutage), reconcile, ends(store.CauseInconclusive), due},
			retriesOnSchedule},

		{"a restore that lost the release starts the keys instead",
			given{neverWorked, reconcile, inStore("a", completed, "a"), due}, starts},
		{"a repeated withdrawal keeps its cause", given{neverWorked, reconcile, inStore("b", running, "a")},
			want{action: decision.Withdraw, reason: "its reason", cause: store.CauseNeverWorked, ready: "Progressing"}},
		{"a restore doesn't undo a person's end of the retries",
			given{bFailed(store.CausePerson), reconcile, ends(store.CauseNeverWorked), later}, staysWithdrawn},
	})
}

func TestRulesOfRetriesInAnOutage(t *testing.T) {
	triedOnce := all(evidence, noReaderWorks, retried(store.RetryOutage), reconcile, ends(store.CauseEvidence))
	rescueFails := all(oneExportFails, retried(store.RetryOutage), reconcile, ends(store.CauseInconclusive))
	checkRules(t, []rule{
		{"a withdrawn rescue of an export is tried again", given{evidence, rescueFails}, retriesAtOnce},
		{"but only once", given{evidence, rescueFails, reconcile, rescueFails}, want{
			ready: "Withdrawn", says: "Retry 1 of 3 comes at",
		}},
		{"when a document begins to fail, the change may be the cure", given{evidence, noReaderWorks}, retriesAtOnce},
		{"one export's workload is enough", given{evidence, oneExportFails}, retriesAtOnce},
		{"one sick reader is not", given{evidence, oneIsSick}, awaitsOutage},
		{"spec.retries doesn't limit that", given{evidence, retriesAllowed(0), noReaderWorks}, retriesAtOnce},
		{"nor do approvers", given{evidence, withApprovers, noReaderWorks}, retriesAtOnce},
		{"the operator may have missed the whole rollout", given{evidence, noRecord, noReaderWorks}, retriesAtOnce},
		{"an outage gets one retry", given{triedOnce}, awaitsOutage},
		{"it doesn't end while a reader has no verdict",
			given{triedOnce, oneIsApplying, reconcile, noReaderWorks}, awaitsOutage},
		{"or is unknown to a new leader", given{triedOnce, allWork, newLeader, reconcile, noReaderWorks}, awaitsOutage},
		{"or works only on the candidate",
			given{evidence, noReaderWorks, retried(store.RetryOutage), reconcile, oneIsSick,
				reconcile, noReaderWorks, ends(store.CauseEvidence)}, awaitsOutage},
		{"the next outage gets another", given{triedOnce, allWork, reconcile, noReaderWorks}, retriesAtOnce},
		{"what a person withdrew is never retried", given{bFailed(store.CausePerson), noReaderWorks}, staysWithdrawn},
		{"nor is a withdrawal without a cause", given{bFailed(""), noReaderWorks}, staysWithdrawn},
	})
}

func TestRetryForNewTemplate(t *testing.T) {
	rejected := func(o *decision.Observed) {
		o.Exports = make([]v1.ConfigExport, 1)
		o.Exports[0].Spec.Source.Channel = o.Resource.Name
		o.Exports[0].Status.Rollout = &v1.ExportRolloutStatus{ID: int64(o.Channel.Rollout.ID)}
	}
	edited := all(rejected, func(o *decision.Observed) { o.Exports[0].Status.Rollout.SetupChanged = true })
	otherChannel := func(o *decision.Observed) { o.Exports[0].Spec.Source.Channel = "other" }
	failsAgain := all(retried(store.RetryScheduled), reconcile, ends(store.CauseEvidence))
	checkRules(t, []rule{
		{"the same template", given{evidence, rejected}, awaitsOutage},
		{"a new template", given{evidence, edited}, retriesOnSchedule},
		{"after the last scheduled retry", given{neverWorked, retriesSoFar(3), edited}, retriesOnSchedule},
		{"a stale status after the retry", given{evidence, edited, failsAgain}, awaitsOutage},
		{"a second new template", given{evidence, edited, failsAgain, edited}, retriesOnSchedule},
		{"another channel's export", given{evidence, edited, otherChannel}, awaitsOutage},
		{"a person's withdrawal", given{bFailed(store.CausePerson), edited}, staysWithdrawn},
	})
}

func TestRetryPollsBeforeOutage(t *testing.T) {
	beginsToFail := func(o *decision.Observed) {
		o.Exports = make([]v1.ConfigExport, 1)
		o.Exports[0].Spec.Source.Channel = o.Resource.Name
		o.Exports[0].Status.Rollout = &v1.ExportRolloutStatus{FailingTime: &metav1.Time{Time: o.Now}}
	}
	checkRules(t, []rule{
		{"a new failure", given{evidence, beginsToFail}, want{ready: "Withdrawn", wait: 2 * time.Second}},
		{"an old one", given{evidence, beginsToFail, after(time.Hour)}, want{ready: "Withdrawn", wait: 10 * time.Second}},
	})
}

func TestRulesDuringARetry(t *testing.T) {
	retrying := all(neverWorked, reconcile, retried(store.RetryScheduled))
	accepted := func(o *decision.Observed) { o.Channel.Rollout.Accepted = true }
	checkRules(t, []rule{
		{"Ready keeps the reason Withdrawn", given{retrying, reconcile},
			want{
				ready:  "Withdrawn",
				says:   "withdrawn: its reason. The operator is trying it again.",
				record: `b running, stable a, settles "b", retry 1`,
			}},
		{"also after the loss of the status", given{retrying, noRecord}, want{ready: "Withdrawn", says: "see conclave log"}},
		{"until a reader accepts", given{retrying, accepted}, want{ready: "Progressing"}},
		{"a wait for approval shows", given{retrying, withApprovers, unapproved}, want{ready: "AwaitingApproval"}},
		{"a fix doesn't wait for it", given{retrying, waitWhileRunning, keys("c")}, starts},
	})
}

func TestRulesOfTheNextCommit(t *testing.T) {
	next := all(rollout("b", running, "a"), keys("c"))
	shared := func(o *decision.Observed) { o.Channel.Rollout.Shared = true }
	rescued := documents(store.DocumentReaders{Name: "app/", Readers: 1, Failing: 1, FailingExports: 1, Rescued: 1})
	waits := want{ready: "Progressing", says: "wait for its end"}
	checkRules(t, []rule{
		{"new keys replace a trial or a blocked update", given{next}, starts},
		{"they wait once an export's workloads have the candidate", given{next, shared}, waits},
		{"above all if it has rescued them", given{next, shared, rescued}, waits},
		{"but not if they equal the stable release", given{next, shared, keys("a")}, starts},
		{"nor for a halt", given{next, shared, halted}, starts},
		{"nor while other readers need a fix", given{next, shared, noReaderWorks}, starts},
	})
}
