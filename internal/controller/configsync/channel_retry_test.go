package configsync_test

import (
	"fmt"
	"testing"

	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestChannelRetriesWithdrawnRelease reports as an export whose password is committed before the database takes it.
func TestChannelRetriesWithdrawnRelease(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	live := s.channel(s.pay, "")
	s.put(s.pay, "app/a", "old")
	s.await(live, "Synced")

	document := new(store.Document)
	field := func(path string) func() string { return func() string { return s.field(live, path) } }
	advice := func() string { return fmt.Sprintf("%+v", document.Channel) }
	// reportUntil repeats a verdict on each release until an observation contains a value.
	reportUntil := func(onStable, onCandidate store.Verdict, observe func() string, value string) {
		t.Helper()
		eventually(t, value, func() string {
			verdict := onStable
			if document.Candidate {
				verdict = onCandidate
			}
			verdict.ETag = document.ETag
			verdict.Facts.Kind = store.KindExport
			var err error
			document, err = s.store.Report(t.Context(), s.pay,
				store.RenderOptions{Prefix: "app/", Channel: "live", Reader: "web"}, verdict)
			must(t, err)
			return observe()
		})
	}
	works := store.Verdict{State: store.ReaderAccepted, Facts: store.ReaderFacts{Stable: store.StableWorked}}
	trialFails := store.Verdict{
		State: store.ReaderRejected,
		Facts: store.ReaderFacts{Stable: store.StableWorked, Trial: true, Cause: store.CauseNeverWorked},
	}
	isDown := store.Verdict{State: store.ReaderRejected, Facts: store.ReaderFacts{Stable: store.StableFailed}}
	applies := store.Verdict{State: store.ReaderApplying, Facts: store.ReaderFacts{Stable: store.StableWorked}}

	s.put(s.pay, "app/a", "new")
	reportUntil(works, trialFails, field("status.rollout.cause"), "never-worked")
	s.await(live, "Withdrawn", "Retry 1 of 3 comes at")

	reportUntil(isDown, applies, field("status.rollout.retry"), "1")
	s.await(live, "Withdrawn", "trying it again")
	retry := s.storedChannel().Rollout
	s.equal("the retry", fmt.Sprint(retry.Retry, " by ", retry.By), "outage by configchannel:"+s.pay+"/live")
	reportUntil(works, applies, advice, "NeedsTrial:true")
	reportUntil(works, works, field("status.rollout.state"), "completed")

	s.put(s.pay, "app/a", "old")
	reportUntil(works, applies, advice, "Revert:true")
}
