package deploy

import (
	"encoding/json"
	"testing"
	"time"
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

func TestWaitWithoutVerdictOrKeys(t *testing.T) {
	var w waiter
	for _, step := range []struct {
		second      int64
		ready, want string
	}{
		{0, "PrefixTaken", ""},
		{100, reasonStoreUnavailable, ""},
		{139, "SchemaViolation", ""},
		{140, "SchemaViolation", reasonNoVerdict},
	} {
		set := setWithStatus(t, `"conditions": [{"type": "Ready", "reason": "`+step.ready+`"}]`)
		if got := w.resultWithoutVerdict(t.Context(), set, time.Unix(step.second, 0)); got.Reason != step.want {
			t.Errorf("second %d: got %+v, want the reason %q", step.second, got, step.want)
		}
	}
}

func TestChannelMayBeMeantFor(t *testing.T) {
	for fields, want := range map[string]bool{
		`"spec": {"prefix": "cart/"}`:                                  true,
		`"spec": {"prefix": ""}`:                                       true,
		`"spec": {"prefix": "catr/"}`:                                  true,
		`"spec": {"prefix": "cart/", "layers": ["cart/prodd/"]}`:       true,
		`"spec": {"prefix": "mail/"}`:                                  false,
		`"spec": {"prefix": "", "layers": ["mail/"]}`:                  false,
		`"spec": {"prefix": "catr/"}, "status": {"stable": "live-r1"}`: false,

		`"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}`:                          false,
		`"metadata": {"annotations": {"conclave.dev/retired-time": "2026-01-01T00:00:00Z"}}`: false,
	} {
		var channel configChannel
		if err := json.Unmarshal([]byte("{"+fields+"}"), &channel); err != nil {
			t.Fatal(err)
		}
		if got := channel.mayBeMeantFor("cart/"); got != want {
			t.Errorf("mayBeMeantFor(cart/) with %s: got %t, want %t", fields, got, want)
		}
	}
}

func TestWaitFailureInLaterWave(t *testing.T) {
	var w waiter
	for _, step := range []struct {
		second                     int64
		reconciling, stalled, want string
	}{
		{0, "Baking", reasonDeliveryBlocked, ""},
		{30, "Baking", "Delivering", ""},
		{100, "Baking", "Delivering", ""},
		{110, "Baking", reasonKeysWithdrawn, ""},
		{150, "Baking", reasonKeysWithdrawn, reasonKeysWithdrawn},
		{160, reasonDeliveryBlocked, reasonDeliveryBlocked, ""}, // The operator counts this grace time.
		{300, reasonDeliveryBlocked, reasonDeliveryBlocked, ""},
	} {
		set := setWithStatus(t, `"conditions": [{"type": "Reconciling", "reason": "`+step.reconciling+`"}, `+
			`{"type": "Stalled", "status": "False", "reason": "`+step.stalled+`"}]`)
		got := w.trackLaterWaves(set, time.Unix(step.second, 0))
		if got.Reason != step.want || got.isStalled != (step.want != "") {
			t.Errorf("second %d: got %+v, want the reason %q", step.second, got, step.want)
		}
	}
}
