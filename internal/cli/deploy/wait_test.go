package deploy

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	"github.com/conclave-dev/conclave/pkg/client"
)

func setWithStatus(t *testing.T, status string) *configSet {
	t.Helper()
	set := new(configSet)
	if err := json.Unmarshal([]byte(`{"metadata": {"generation": 2}, "status": {`+status+`}}`), set); err != nil {
		t.Fatal(err)
	}
	return set
}

func TestWaitUnusedCopies(t *testing.T) {
	var w waiter
	for _, step := range []struct {
		second               int64
		unused, reason, want string
	}{
		{0, `"a-live"`, reasonDelivered, ""},
		{10, "", reasonDelivered, reasonDelivered},
		{15, `"a-live"`, "Delivering", ""},
		{34, `"a-live"`, reasonDelivered, ""},
		{35, `"a-live"`, reasonDelivered, reasonCopiesUnused},
		{36, `"a-live"`, reasonKeysWithdrawn, reasonKeysWithdrawn},
	} {
		conditions := `"conditions": [{"type": "Reconciling", "reason": "` + step.reason + `"}]`
		set := setWithStatus(t, conditions+`, "unusedCopies": [`+step.unused+`]`)
		if got := w.trackUnusedCopies(set, time.Unix(step.second, 0)); got.Reason != step.want {
			t.Errorf("second %d: got %+v, want the reason %q", step.second, got, step.want)
		}
	}
}

func TestWaitStalled(t *testing.T) {
	for status, want := range map[string]bool{
		`"observedGeneration": 2, "observedDigest": "new"`: true,
		`"observedGeneration": 2`:                          true,
		`"observedGeneration": 2, "observedDigest": "old"`: false,
		`"observedGeneration": 1`:                          false,
	} {
		set := setWithStatus(t, status+`, "conditions": [{"type": "Stalled", "status": "True"}]`)
		if got := set.isStalledOn(declaredKeys{generation: 2, digest: "new"}); got != want {
			t.Errorf("isStalledOn with %s: got %t, want %t", status, got, want)
		}
	}
}

// channelMessage returns the Ready message that the operator gives a ConfigChannel for a rollout of its keys.
func channelMessage(rollout client.Rollout) string {
	started := time.Unix(1e9, 0)
	rollout.ID = 20
	rollout.Started = started
	rollout.Release = "r"
	rollout.ReleaseRevision = 19
	rollout.By = "configchannel:pay/live"
	return decision.Decide(&decision.Observed{
		Resource:           &v1.ConfigChannel{},
		Status:             v1.ConfigChannelStatus{ClusterID: "1", CaughtUpClusterID: "1"},
		Channel:            &client.Channel{Stable: "old", Rollout: &rollout},
		Keys:               decision.Keys{Revision: 50, Newest: 19, Count: 1, Digest: "r", Changed: started},
		MatchesLastRollout: true,
		ClusterID:          "1",
		Level:              client.RetryLevel,
		Now:                started.Add(time.Hour),
	}).Ready.Message
}

func TestWaitProgressOmitsWithdrawal(t *testing.T) {
	running := channelMessage(client.Rollout{State: client.RolloutRunning, Step: 1})
	if got := progressLine(running); got != running || !strings.Contains(got, "step 1") {
		t.Errorf("progressLine(%q) = %q, want the message about step 1 unchanged", running, got)
	}
	const want = "A rollout failed. The verdict waits for the next one."
	for _, rollout := range []client.Rollout{
		{State: client.RolloutWithdrawn, Reason: "exit code 3"},
		{State: client.RolloutWithdrawn, EndedBy: "ann"},
		{State: client.RolloutRunning, Retry: "1 of 3"},
	} {
		message := channelMessage(rollout)
		if got := progressLine(message); got != want {
			t.Errorf("progressLine(%q) = %q, want %q", message, got, want)
		}
	}
}
