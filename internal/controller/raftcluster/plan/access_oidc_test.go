package plan

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

func (w *world) identityFile() (file admin.IdentityFile) {
	if err := json.Unmarshal(w.Issuer.Secret.Data[resources.IdentityFileKey], &file); err != nil {
		w.t.Fatal(err)
	}
	return file
}

func TestEachKeySignsOnlyForItsIssuer(t *testing.T) {
	w := identityWorld(t)
	w.Issuer.Secret = &corev1.Secret{Data: map[string][]byte{ // A stored Secret without key IDs.
		resources.IdentityFileKey: []byte(`{"audience": "a", "issuers": [{"name": "A"}], "keys": [{"kid": "k0"}, {"kid": "k1"}]}`),
	}}
	for _, step := range []struct {
		minutes         time.Duration
		published, want string
	}{
		{0, "A k1", "A[k0 k1]"},
		{10, "B k1", "B[k1]A[k1]"},
		{1, "B k2", "B[k1 k2]A[k1]"},
		{1, "C k3", "C[k3]B[k1 k2]A[k1]"},
		{1, "B k2", "B[k1 k2]C[k3]A[k1]"}, // Another API server still has the old name.
		{20, "B k2", "B[k2]C[]A[]"},
		{1, "B k2 k4", "B[k2 k4]C[]A[]"},
	} {
		w.Now = w.Now.Add(step.minutes * time.Minute)
		w.publish(step.published)
		got := ""
		for _, issuer := range w.identityFile().Issuers {
			got += fmt.Sprintf("%s%v", issuer.Name, issuer.KeyIDs)
		}
		if got != step.want {
			t.Fatalf("after %q: got %s, want %s", step.published, got, step.want)
		}
	}
}

func TestIdentityReadyFollowsTheMembersProvider(t *testing.T) {
	const ready = v1.ConditionIdentityReady
	w := identityWorld(t)
	access := w.reportAccess()
	access.KeyIDs = []string{"k1"}
	spec := &v1.OIDCSpec{Issuer: "https://login.test", ClientID: "conclave"}
	expect := func(reason, message string, stalePods int) {
		t.Helper()
		w.publish("https://api.test k1")
		if why := explainIdentity(w.Observed, w.plan()); why.Reason != reason {
			t.Errorf("got %+v, want %s", why, reason)
		}
		w.expectMessage(ready, message)
		if _, stale, _ := IdentityUpdate(w.Observed, w.plan()); len(stale) != stalePods || w.plan().Step != nil {
			t.Errorf("%s: the pods to refresh are %v, and the step is %v", reason, stale, w.plan().Step)
		}
	}
	w.Cluster.Spec.Access.OIDC = spec
	expect(v1.ReasonKeysPending, "hasn't loaded", 3)
	access.SignIn = &admin.SignInStatus{Digest: w.identityFile().OIDC.Digest()}
	expect(v1.ReasonKeysPending, "is fetching", 0)
	access.SignIn.Error = "no route to host"
	expect(v1.ReasonSignInUnavailable, "no route to host", 0)
	access.SignIn.Error, access.SignIn.Keys = "", 1
	expect(v1.ReasonKeysCurrent, "people sign in at https://login.test", 0)
	spec.ClientID = "other"
	expect(v1.ReasonKeysPending, "hasn't loaded", 3)

	for issuer, message := range map[string]string{
		"https://api.test": "ServiceAccount tokens",
		"https://a.test/.well-known/openid-configuration": "/.well-known/",
	} {
		spec.Issuer = issuer
		expect(v1.ReasonSignInUnavailable, message, 3)
		if file := w.identityFile(); file.OIDC != nil || len(file.Keys) != 1 {
			t.Errorf("with issuer %s, the file is %+v", issuer, file)
		}
	}
	w.Cluster.Spec.Access.OIDC = nil
	expect(v1.ReasonKeysPending, "hasn't loaded", 3)
	access.SignIn = nil
	expect(v1.ReasonKeysCurrent, "", 0)
}

func TestSignInNeedsNoSigningKeysOfTheAPIServer(t *testing.T) {
	w := identityWorld(t)
	for _, spec := range []*v1.OIDCSpec{{Issuer: "https://login.test", ClientID: "conclave"}, nil} {
		w.Cluster.Spec.Access.OIDC = spec
		if w.publish(""); (w.identityFile().OIDC == nil) != (spec == nil) {
			t.Errorf("with %+v, the file is %+v", spec, w.identityFile())
		}
	}
}
