package client_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestARolloutsStepsAreAListInJSONAndComparable(t *testing.T) {
	const steps = `"steps":["1","10%","100%"]`
	var r client.Rollout
	if err := json.Unmarshal([]byte("{"+steps+"}"), &r); err != nil || r != (client.Rollout{Steps: "1,10%,100%"}) {
		t.Errorf("got %+v, %v", r, err)
	}
	if text, err := json.Marshal(r); err != nil || !strings.Contains(string(text), steps) {
		t.Errorf("got %s, %v", text, err)
	}
}
