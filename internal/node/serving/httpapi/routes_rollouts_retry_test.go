package httpapi_test

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

func TestTheCauseOfAWithdrawalDecidesOnARetry(t *testing.T) {
	const (
		fail     = `{"action":"fail","reason":"errors"}`
		withdraw = `{"action":"withdraw"}`
		retry    = `{"action":"retry","retry":"scheduled"}`
	)
	for _, c := range []struct {
		name    string
		actions []string
		cause   config.WithdrawalCause
		retries bool
	}{
		{name: "a failed check", actions: []string{fail}, cause: config.CauseEvidence, retries: true},
		{
			name:    "a check without data",
			actions: []string{`{"action":"fail","reason":"no data","cause":"inconclusive"}`},
			cause:   config.CauseInconclusive, retries: true,
		},
		{name: "a person", actions: []string{withdraw}, cause: config.CausePerson},
		{name: "a person after a check", actions: []string{fail, withdraw}, cause: config.CausePerson},
		{name: "a person in a retry", actions: []string{fail, retry, withdraw}, cause: config.CausePerson},
		{
			name: "a hold", actions: []string{fail, `{"action":"hold","reason":"a restore"}`},
			cause: config.CauseEvidence,
		},
		{name: "no withdrawal", cause: ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := rollingOut(t)
			for _, action := range c.actions {
				if got := a.do(jsonPost(liveRollout, action)); got.status != 200 {
					t.Fatalf("%s: status %d, want 200; body %s", action, got.status, got.body)
				}
			}
			if cause := a.store.Current().Channel("pay", "live").Attempt.Cause; cause != c.cause {
				t.Errorf("the cause is %q, want %q", cause, c.cause)
			}
			got := a.do(jsonPost(liveRollout, retry))
			if !c.retries {
				got.wantProblem(t, 409, "channel_state")
				return
			}
			if !strings.Contains(got.body, `"retry":"scheduled","scheduledRetries":1`) {
				t.Errorf("the retry gave %s, want the first scheduled retry", got.body)
			}
			log := a.do(getOf("/v1/activity?namespace=pay&events=1&kind=retried")).body
			if !strings.Contains(log, "release live-r5 began its rollout and is a retry") {
				t.Errorf(`log = %s, want "release live-r5 began its rollout and is a retry" in it`, log)
			}
		})
	}
}

func TestAnUnknownCauseOrRetryIsRefused(t *testing.T) {
	a := rollingOut(t)
	for _, body := range []string{
		`{"action":"retry"}`, `{"action":"retry","retry":"often"}`, `{"action":"start","retry":"outage"}`,
		`{"action":"withdraw","cause":"luck"}`, `{"action":"promote","cause":"person"}`,
	} {
		a.do(jsonPost(liveRollout, body)).wantProblem(t, 400, "malformed")
	}
}
