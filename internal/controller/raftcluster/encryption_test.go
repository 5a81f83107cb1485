package raftcluster

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestTheKeySecretIsReadAndEncryptionCannotBeRemoved(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	cluster := &v1.RaftCluster{Spec: v1.RaftClusterSpec{Replicas: 3, Encryption: &v1.EncryptionSpec{SecretName: "keys"}}}
	cluster.Name, cluster.Namespace = "cfg", e.namespace(t)
	create := func(object client.Object) {
		if err := e.admin.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	observe := func() plan.KeySecret {
		o := &plan.Observed{Cluster: cluster}
		if err := (&Reconciler{Live: e.admin}).observeKeySecret(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		return o.KeySecret
	}
	create(cluster)
	if got := observe(); !strings.Contains(got.Problem, "doesn't exist") {
		t.Errorf("without the Secret: %+v", got)
	}
	key := diskkey.Key{1}
	create(named(&corev1.Secret{StringData: map[string]string{"keys": base64.StdEncoding.EncodeToString(key[:])}},
		cluster, "keys"))
	if got := observe(); !slices.Equal(got.Fingerprints, []string{key.Fingerprint()}) {
		t.Errorf("with the Secret: %+v", got)
	}
	// The patch is the one that the message of EncryptionNotStarted prints.
	remove := func() error {
		return e.admin.Patch(t.Context(), cluster.DeepCopy(),
			client.RawPatch(types.MergePatchType, []byte(`{"spec":{"encryption":null}}`)), client.DryRunAll)
	}
	if err := remove(); err != nil {
		t.Errorf("removing the field from a cluster without members: %v", err)
	}
	for _, reason := range []string{
		v1.ReasonEncryptionNotStarted, v1.ReasonEncryptionPending, v1.ReasonKeySecretUnusable, v1.ReasonVolumesEncrypted,
	} {
		cluster.Status.Members = []v1.MemberStatus{{Name: "cfg-0", MemberID: "0000000000000001", Role: v1.MemberVoter}}
		meta.SetStatusCondition(&cluster.Status.Conditions, metav1.Condition{
			Type: v1.ConditionEncryptionCurrent, Status: metav1.ConditionFalse, Reason: reason,
		})
		if err := e.admin.Status().Update(t.Context(), cluster); err != nil {
			t.Fatal(err)
		}
		if err := remove(); (err == nil) != (reason == v1.ReasonEncryptionNotStarted) ||
			(err != nil && !strings.Contains(err.Error(), "encryption can't be removed")) {
			t.Errorf("removing the field at %s: %v", reason, err)
		}
	}
}
