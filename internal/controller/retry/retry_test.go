package retry

import (
	"testing"

	store "github.com/conclave-dev/conclave/pkg/client"
)

func TestNextTrigger(t *testing.T) {
	for w, want := range map[Withdrawal]Trigger{
		{Cause: store.CauseNeverWorked, Retries: 2, Limit: 3}:                    Schedule,
		{Cause: store.CauseNeverWorked, Retries: 3, Limit: 3}:                    None,
		{Cause: store.CauseInconclusive, Limit: 3}:                               Schedule,
		{Cause: store.CauseInconclusive, WorkloadFails: true, OutageRetries: 1}:  Outage,
		{Cause: store.CauseInconclusive, WorkloadFails: true, OutageRetries: 2}:  None,
		{Cause: store.CauseEvidence, Limit: 3, WorkloadFails: true}:              None,
		{Cause: store.CauseEvidence, NewOutage: true, NewTemplate: true}:         Outage,
		{Cause: store.CauseEvidence, Retries: 5, Limit: 3, NewTemplate: true}:    NewTemplate,
		{Cause: store.CausePerson, Limit: 3, NewOutage: true, NewTemplate: true}: None,
		{Cause: "", Limit: 3, NewOutage: true, NewTemplate: true}:                None,
	} {
		if got := w.Next(); got != want {
			t.Errorf("%+v: Next() = %d, want %d", w, got, want)
		}
	}
}
