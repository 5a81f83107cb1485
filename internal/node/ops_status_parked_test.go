package node

import (
	"errors"
	"testing"
)

func TestParkedReasonDuringRepair(t *testing.T) {
	healthy := func() error { return nil }
	failsOnce := func(pending error) func() error {
		return func() error {
			err := pending
			pending = nil
			return err
		}
	}
	for want, got := range map[string]string{
		"":                parkedReason(healthy, healthy),
		"parked: a fault": parkedReason(failsOnce(errors.New("a fault")), healthy),
		"state differs":   parkedReason(healthy, failsOnce(errors.New("state differs"))),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
