package configsync

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestAwaitsRelease(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	for reason, want := range map[string][2]bool{
		"":                        {true, true},
		v1.ReasonProgressing:      {true, true},
		v1.ReasonAwaitingChannel:  {true, true},
		v1.ReasonAwaitingApproval: {true, true},
		v1.ReasonWithdrawn:        {true, false},
		v1.ReasonSyncPaused:       {true, false},
		v1.ReasonSynced:           {false, false},
	} {
		channel := &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "live"}}
		channel.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: reason}}
		kube := fake.NewClientBuilder().WithScheme(scheme).WithObjects(channel).Build()
		hasNewKeys, isUnderWay := AwaitsRelease(t.Context(), kube, client.ObjectKey{Namespace: "shop"}, "shop", "live")
		if got := [2]bool{hasNewKeys, isUnderWay}; got != want {
			t.Errorf("AwaitsRelease with the reason %q: got %v, want %v", reason, got, want)
		}
	}
}
