package rollouts

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestEachStateOfARolloutIsDescribed(t *testing.T) {
	const running, steps = client.RolloutRunning, "1,100%"
	for want, r := range map[string]client.Rollout{
		"v2 step 2/3 (10%)":                   {State: running, Step: 2, Steps: "1,10%,100%"},
		"v2 step 2/2 (100%)":                  {State: running, Step: 2, Steps: steps},
		"v2 step 1/2 (a), halted: b rejected": {State: running, Step: 1, Steps: steps, First: "a", Halted: "b rejected"},
		"v2 withdrawn: slow (by user:dev)":    {State: client.RolloutWithdrawn, Reason: "slow", EndedBy: "user:dev"},
		"v2 step 1/2 (a): waiting for the bake to end (3 accepted, 2 rescued, 4s left)\nnote: web/ was dropped": {
			State: running, Step: 1, Steps: steps, First: "a", Progress: &client.RolloutProgress{
				Waiting: "the bake to end", Accepted: 3, Rescued: 2, BakeLeftMillis: 4000, Notes: []string{"web/ was dropped"},
			},
		},
	} {
		r.Release = "v2"
		if got := describeStatus(&client.Channel{Rollout: &r}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := describeRollout(&client.Channel{Held: "v2 is lost"}); !strings.Contains(got, "held") ||
		!strings.Contains(got, "v2 is lost") {
		t.Errorf("a held channel: %q", got)
	}
}

func TestAReadersRowShowsItsFactsAndPods(t *testing.T) {
	for want, r := range map[string]client.Reader{
		"accepted (fails on stable)":    {State: client.ReaderAccepted, FailsOnStable: true},
		"accepted (unverified)":         {State: client.ReaderAccepted, Unverified: true, Channel: "live"},
		"rejected (crash, trial)":       {State: client.ReaderRejected, Reason: client.ReasonCrash, Trial: true},
		"applying (waits for room)":     {State: client.ReaderApplying, Waiting: client.WaitRoom},
		"\n  pod web-1\t\t\t\t\t\t\n  ": {Pods: []string{"web-1", "web-2"}},
	} {
		if got := readerRow(r); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}

// An importer rejects a candidate without a reason.
func TestRejectionWithoutReasonNamesOnlyTheReader(t *testing.T) {
	readers := &client.ChannelReaders{Total: 2, Rejected: 2, Rejections: []client.Rejection{
		{Name: "configset:shop/cart"},
		{Name: "web-0", Reason: "crash", ExitStatus: 1},
	}}
	want := "2 of 2 rejected (configset:shop/cart, web-0: crash with exit status 1)"
	if got := describeFailures(readers); got != want {
		t.Errorf("describeFailures = %q, want %q", got, want)
	}
}
