package plan

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

func identityWorld(t *testing.T) *world {
	w := newWorld(t, 3)
	w.Now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	w.Cluster.Spec.Access = &v1.AccessSpec{TokenLifetimeMaxSeconds: ptr.To[int64](3600)}
	w.run()
	return w
}

// publish lets a restarted operator read "ISSUER KEY...". It returns what the Secret then trusts.
func (w *world) publish(text string) string {
	issuer, ids, _ := strings.Cut(text, " ")
	var keys []json.RawMessage
	for id := range strings.FieldsSeq(ids) {
		keys = append(keys, fmt.Appendf(nil, `{"use": "sig", "kid": %q}`, id))
	}
	set, err := NewKeySet(issuer, keys, w.Now)
	w.Issuer.KeySetRead = KeySetRead{KeySet: set, Tried: w.Now}
	if err != nil {
		w.Issuer.ReadError = err.Error()
	}
	if secret, _, _ := IdentityUpdate(w.Observed, w.plan()); secret != nil {
		w.Issuer.Secret = secret
	}
	if secret, _, _ := IdentityUpdate(w.Observed, w.plan()); secret != nil {
		w.t.Errorf("a second pass writes the Secret again: %s", secret.Data)
	}
	ring := readKeyring(w.Issuer.Secret)
	var trusted []string
	for _, issuer := range ring.issuers {
		trusted = append(trusted, issuer.Name)
	}
	return strings.Join(append(trusted, sortedNames(ring.keys)...), " ")
}

func TestWithdrawnKeysAndIssuersExpireAcrossOperatorRestarts(t *testing.T) {
	w := identityWorld(t)
	for i, step := range []struct {
		minutes         time.Duration
		drop            bool
		published, want string
	}{
		{0, false, "", ""},
		{1, false, "A k1", "A k1"},
		{1, false, "A k2", "A k1 k2"},
		{9, false, "A k2 k1", "A k1 k2"}, // Another API server still lists k1.
		{1, false, "A k2", "A k1 k2"},
		{9, false, "A k2", "A k1 k2"},
		{1, false, "A k2", "A k2"},
		{1, false, "B k3", "B A k2 k3"},
		{30, false, "B", "B A k2 k3"},
		{29, false, "B k3", "B A k3"},
		{1, false, "B k3", "B k3"},
		{1, true, "", "B k3"},
		{1, false, "B k4", "B k4"}, // The drop waited for a good read.
		{1, false, "B k5", "B k4 k5"},
		{1, true, "B k5", "B k5"},
	} {
		w.Now = w.Now.Add(step.minutes * time.Minute)
		if step.drop {
			w.Cluster.Spec.Access.WithdrawnKeysDroppedTime = ptr.To(metav1.NewTime(w.Now))
		}
		if got := w.publish(step.published); got != step.want {
			t.Fatalf("step %d: the Secret trusts %q, want %q", i, got, step.want)
		}
	}
	w.Issuer.Secret.Data[resources.IdentityFileKey] = []byte("{")
	if got := w.publish("B k5"); got != "B k5" {
		t.Errorf("a damaged Secret becomes %q", got)
	}
	for i := range 100 {
		w.publish(fmt.Sprintf("I%d k%d", i, i))
	}
	if ring := readKeyring(w.Issuer.Secret); len(ring.keys) != 64 || len(ring.issuers) != 16 || ring.keys["k99"] == nil {
		t.Errorf("at the limits the Secret has %v and %v", ring.issuers, sortedNames(ring.keys))
	}
}

func TestAnUnknownKeyTriggersARateLimitedRead(t *testing.T) {
	w := identityWorld(t)
	access := w.reportAccess()
	for _, c := range []struct {
		readAgo, unknownAgo time.Duration
		want                bool
	}{{59, 70, false}, {60, 70, true}, {9, 1, false}, {10, 1, true}} {
		access.UnknownKeyTime = w.Now.Add(-c.unknownAgo * time.Second)
		if got := KeySetDue(w.Observed, KeySetRead{Tried: w.Now.Add(-c.readAgo * time.Second)}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestIdentityReadyFollowsTheMembersKeys(t *testing.T) {
	w := identityWorld(t)
	access := w.reportAccess()
	access.DefaultMode = "enforced"
	w.publish("")
	w.expectCondition(v1.ConditionIdentityReady, "False", v1.ReasonKeysUnavailable)
	w.expectCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
	w.publish("A k1")
	w.expectCondition(v1.ConditionIdentityReady, "False", v1.ReasonKeysPending)
	_, _, version := IdentityUpdate(w.Observed, w.plan())
	w.Pods["cfg-1"].Annotations = map[string]string{v1.AnnotationIdentity: version}
	if _, stale, _ := IdentityUpdate(w.Observed, w.plan()); fmt.Sprint(stale) != "[cfg-0 cfg-2]" {
		t.Errorf("the pods to refresh are %v", stale)
	}
	access.KeyIDs = []string{"k1"}
	w.expectCondition(v1.ConditionIdentityReady, "True", v1.ReasonKeysCurrent)

	w.Cluster.Spec.Access.Audience = "A"
	w.publish("A k1")
	w.expectCondition(v1.ConditionIdentityReady, "False", v1.ReasonAudienceUnsafe)
	if file := string(w.Issuer.Secret.Data[resources.IdentityFileKey]); !strings.Contains(file,
		`"audience":"cfg.prod.svc"`) {
		t.Errorf("members get %s", file)
	}
	w.Claims["data-cfg-1"].Annotations[v1.AnnotationClusterID] = "ffff"
	if got := w.publish("A k1 k2"); got != "A k1 k2" || !w.plan().Stalled {
		t.Errorf("a stalled cluster trusts %q", got)
	}
	w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused
	if got := w.publish("A k3"); got != "A k1 k2" {
		t.Errorf("a paused cluster trusts %q", got)
	}
}

func TestAudienceOfTheOperatorsTokenIsRefused(t *testing.T) {
	w := identityWorld(t)
	w.publish("https://oidc.test k1")
	w.Cluster.Spec.Access.Audience, w.Issuer.APIAudiences =
		"https://kubernetes.default.svc", []string{"https://kubernetes.default.svc"}
	w.expectCondition(v1.ConditionIdentityReady, metav1.ConditionFalse, v1.ReasonAudienceUnsafe)
	if secret, _, _ := IdentityUpdate(w.Observed, w.plan()); secret != nil {
		t.Errorf("members get another audience than the default: %s", secret.Data)
	}
}
