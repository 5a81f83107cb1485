package decision_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// inStaging changes a shared key, and gives the channel of spec.after a last rollout of it.
func inStaging(state store.RolloutState) edit {
	return all(keys("b"), func(o *decision.Observed) {
		o.Resource.Spec.After = "staging"
		o.After = decision.After{
			Channel: &store.Channel{
				Name:    "staging",
				Policy:  store.ChannelPolicy{Layers: []string{"app/base/", "app/staging/"}},
				Rollout: &store.Rollout{Release: "staging-r19", State: state, Reason: "a pod crashed"},
			},
			Shared:             []string{"app/base/"},
			SharedKey:          "app/base/app.yaml",
			MatchesStable:      state == completed,
			MatchesLastRollout: true,
		}
	})
}

// follows adds a ConfigChannel of the same store namespace.
func follows(name, after string) edit {
	return func(o *decision.Observed) {
		o.Others = append(o.Others, v1.ConfigChannel{
			ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name},
			Spec:       v1.ConfigChannelSpec{After: after},
			Status:     v1.ConfigChannelStatus{ClusterID: "1"},
		})
	}
}

func matchesPrevious(o *decision.Observed) { o.MatchesPrevious = true }

func TestRulesOfAfter(t *testing.T) {
	tries := inStaging(running)
	withdrew := inStaging(withdrawn)
	retries := all(tries, func(o *decision.Observed) { o.After.Channel.Rollout.Retry = store.RetryScheduled })
	accepted := func(o *decision.Observed) { o.After.Channel.Rollout.Accepted = true }
	otherKeys := func(o *decision.Observed) { o.After.MatchesLastRollout = false }
	inItsStable := func(o *decision.Observed) { o.After.MatchesStable = true }
	matchesOwn := func(o *decision.Observed) { o.After.MatchesOwn = true }
	ownFix := func(o *decision.Observed) { o.After.OwnKey = "app/prod/app.yaml" }
	first := all(noRollout, noRecord)
	waits := func(says string) want { return want{ready: "AwaitingChannel", says: says} }
	failed := func(says string) want { return want{ready: "AfterWithdrawn", says: says} }
	checkRules(t, []rule{
		{"staging's stable release has the change", given{inStaging(completed)}, starts},
		{"the shared keys equal an own release", given{tries, matchesOwn}, starts},
		{"even if staging withdrew them", given{withdrew, matchesOwn}, starts},

		{"a first release doesn't wait for a trial", given{tries, first}, starts},
		{"but stays out after a withdrawal", given{withdrew, first}, failed("staging")},
		{"unless that was of other keys", given{withdrew, otherKeys, first}, starts},
		{"or of staging's own layer", given{withdrew, inItsStable, first}, starts},
		{"failing readers don't wait for a trial", given{tries, noReaderWorks}, starts},
		{"but get nothing that was withdrawn", given{withdrew, noReaderWorks}, failed("staging")},

		{"staging still tries the change", given{tries},
			waits(`"app/base/app.yaml" waits for channel staging, which is trying it in release staging-r19.`)},
		{"staging hasn't begun", given{withdrew, otherKeys}, waits("which hasn't made it stable")},
		{"an earlier rollout goes on", given{tries, rollout("a", running, "x")}, waits("Release a is at step 1")},

		{"staging withdrew it", given{withdrew}, failed("Release staging-r19 was withdrawn: a pod crashed.")},
		{"staging undid it", given{inStaging(undone)}, failed("Release staging-r19 was undone.")},
		{"staging tries it again", given{retries}, failed("is being tried again")},
		{"and a reader accepts", given{retries, accepted}, waits("is trying it")},

		{"a fix waits with the shared change", given{tries, ownFix},
			waits("Revert the shared change, or roll out both with: conclave rollout start pay live")},
		{"also after its withdrawal", given{withdrew, ownFix}, failed(`"app/prod/app.yaml" waits too`)},
	})
}

func TestRulesOfMistakesInAfter(t *testing.T) {
	passed := inStaging(completed)
	missing := func(o *decision.Observed) { o.After = decision.After{} }
	denied := func(o *decision.Observed) { o.After = decision.After{Denial: "no rule"} }
	apart := func(o *decision.Observed) { o.After = decision.After{Channel: o.After.Channel} }
	itself := func(o *decision.Observed) { o.Resource.Spec.After = "live" }
	invalid := func(says string) want { return want{ready: "AfterInvalid", says: says} }
	checkRules(t, []rule{
		{"a missing channel", given{passed, missing}, invalid("channel staging, which store namespace pay doesn't have")},
		{"a forbidden channel", given{passed, denied}, invalid("may not read")},
		{"no shared layer", given{passed, apart}, invalid("shares no layer")},
		{"the channel itself", given{passed, itself}, invalid("a cycle: live after live.")},
		{"a cycle of two", given{passed, follows("staging", "live")}, invalid("live after staging after live.")},
		{"a cycle of three", given{passed, follows("staging", "dev"), follows("dev", "live")},
			invalid("live after staging after dev after live.")},
		{"a cycle of others isn't this channel's mistake",
			given{passed, follows("staging", "dev"), follows("dev", "staging")}, starts},
		{"a mistake shows before the next change", given{passed, missing, keys("a")},
			want{ready: "Synced", says: "doesn't have"}},
		{"a return to the previous release isn't held", given{passed, missing, matchesPrevious}, starts},
	})
}

func TestAfterBlocksRetry(t *testing.T) {
	retryIsDue := func(o *decision.Observed) {
		o.Channel.Rollout.Cause = store.CauseNeverWorked
		o.Channel.Rollout.Ended = epoch
	}
	ownWithdrawal := all(rollout("b", withdrawn, "a"), retryIsDue,
		documents(store.DocumentReaders{Name: "app/", Readers: 1, Working: 1}))
	checkRules(t, []rule{
		{"staging has the change", given{inStaging(completed), ownWithdrawal},
			want{action: decision.Retry, retry: store.RetryScheduled, ready: "Withdrawn"}},
		{"staging has undone it", given{inStaging(undone), ownWithdrawal},
			want{ready: "Withdrawn", says: "No retry starts until channel staging"}},
	})
}

func TestRulesOfRefusals(t *testing.T) {
	refused := func(refusal decision.Refusal) func(*decision.Observed) {
		refusal.Message = "The store says no."
		return all(keys("b"), func(o *decision.Observed) { o.Refusal = refusal })
	}
	reported := func(reason string) func(*decision.Observed) {
		return all(wasReady(reason), func(o *decision.Observed) { o.Status.Digest = "b" })
	}
	emptied, mayEnd := refused(decision.Refusal{HasEmptyLayer: true}), refused(decision.Refusal{Grace: time.Hour})
	held := want{ready: "LayerEmptied", says: "No rollout starts. The store says no."}
	checkRules(t, []rule{
		{"no rollout starts", given{emptied}, held},
		{"nor for failing readers", given{emptied, noReaderWorks}, held},
		{"half of a change doesn't count", given{emptied, changedAgo(time.Second)}, want{ready: "Progressing"}},
		{"a restart keeps the reason", given{emptied, changedAgo(time.Second), reported(v1.ReasonLayerEmptied)}, held},
		{"a person's rollout counts", given{emptied, rollout("b", running, "a"), byPerson}, want{ready: "Progressing"}},
		{"another harm", given{refused(decision.Refusal{})}, want{ready: "RolloutRefused", says: "says no"}},
		{"another ConfigSet may end it", given{mayEnd, changedAgo(time.Minute)}, want{ready: "Progressing", says: "says no"}},
		{"but not forever", given{mayEnd, changedAgo(time.Hour)}, want{ready: "RolloutRefused"}},
		{"nor after a restart", given{mayEnd, changedAgo(time.Second), reported(v1.ReasonRolloutRefused)},
			want{ready: "RolloutRefused"}},
	})
}

func TestSharedPrefixes(t *testing.T) {
	for _, row := range []struct{ own, other, want string }{
		{"base/ eu/ prod/", "eu/ base/ staging/", "base/ eu/"},
		{"app/", "app/base/ app/staging/", "app/base/ app/staging/"},
		{"base/db/ prod/", "base/ staging/", "base/db/"},
		{"base/ prod/", "base2/ staging/", ""},
	} {
		got := decision.SharedPrefixes(strings.Fields(row.own), strings.Fields(row.other))
		if !slices.Equal(got, strings.Fields(row.want)) {
			t.Errorf("SharedPrefixes(%s, %s): got %q, want %q", row.own, row.other, got, row.want)
		}
	}
}

func TestRulesOfUntriedChange(t *testing.T) {
	asleep := func(o *decision.Observed) { o.After.Channel.Rollout.NoReplicas = true }
	matchesOwn := func(o *decision.Observed) { o.After.MatchesOwn = true }
	warns := starts
	warns.events = "ChangeUntried"
	warns.says = "Channel staging passed the change untried"
	checkRules(t, []rule{
		{"staging had no replicas", given{inStaging(completed), asleep}, warns},
		{"a change of the own layer isn't staging's to try", given{inStaging(completed), asleep, matchesOwn}, starts},
	})
}
