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
		name, level string
		actions     []string
		cause       config.WithdrawalCause
		retries     bool
	}{
		{"a failed check", "7", []string{fail}, config.CauseEvidence, true},
		{"a check without data", "7", []string{`{"action":"fail","reason":"no data","cause":"inconclusive"}`},
			config.CauseInconclusive, true},
		{"a person", "7", []string{withdraw}, config.CausePerson, false},
		{"a person after a check", "7", []string{fail, withdraw}, config.CausePerson, false},
		{"a person in a retry", "7", []string{fail, retry, withdraw}, config.CausePerson, false},
		{"a hold", "7", []string{fail, `{"action":"hold","reason":"a restore"}`}, config.CauseEvidence, false},
		{"no withdrawal", "7", nil, "", false},
		{"level 6", "6", []string{fail}, "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := rollingOut(t)
			a.do(jsonPut("/v1/settings", `{"featureLevel":`+c.level+`}`))
			for _, action := range c.actions {
				if got := a.do(jsonPost(liveRollout, action)); got.status != 200 {
					t.Fatalf("%s gave %s", action, got.body)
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
				t.Errorf("the retry gave %s", got.body)
			}
			log := a.do(getOf("/v1/activity?namespace=pay&events=1&kind=retried")).body
			if !strings.Contains(log, "release live-r6 began its rollout and is a retry") {
				t.Errorf("the log is %s", log)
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
