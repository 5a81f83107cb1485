package decision_test

import (
	"reflect"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
)

func TestDecideLayers(t *testing.T) {
	layers := []string{"app/base/", "app/prod/"}
	inSpec := func(o *decision.Observed) { o.Resource.Spec.Layers = layers }
	inChannel := func(o *decision.Observed) { o.Channel.Policy.Layers = layers }
	isRunning := all(keys("b"), rollout("b", running, "a"))
	for name, test := range map[string]struct {
		given  given
		action decision.Action
		sent   []string
		reason string
	}{
		"set":              {given{inSpec}, decision.SetPolicy, layers, v1.ReasonProgressing},
		"unchanged":        {given{inSpec, inChannel}, decision.None, nil, v1.ReasonSynced},
		"removed":          {given{inChannel}, decision.SetPolicy, []string{}, v1.ReasonProgressing},
		"during a rollout": {given{inSpec, isRunning}, decision.None, nil, v1.ReasonProgressing},
		"never used":       {given{noChannel}, decision.SetPolicy, []string{}, v1.ReasonProgressing},
	} {
		got := decision.Decide(test.given.observed())
		if got.Action != test.action || got.Ready.Reason != test.reason || !reflect.DeepEqual(got.Policy.Layers, test.sent) {
			t.Errorf("%s: got %v, %#v and %s; want %v, %#v and %s",
				name, got.Action, got.Policy.Layers, got.Ready.Reason, test.action, test.sent, test.reason)
		}
	}
}
