package raftcluster

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// ChangeStore implements MemberClient.
func (f *fakeMembers) ChangeStore(_ context.Context, baseURL string, _ Access, change admin.StoreChange) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	status := *f.statuses[baseURL]
	if change.ReleaseReaders {
		status.HoldsReaders = false
		f.statuses[baseURL] = &status
		return nil
	}
	if change.FeatureLevel > status.Store.MaxFeatureLevel {
		return &admin.Problem{
			Status:  409,
			Code:    admin.CodeMemberTooOld,
			Outcome: admin.OutcomeRejected,
			Detail:  "cfg-2 is too old",
		}
	}
	status.Store = fixture.ChangedStore(*status.Store, change)
	f.statuses[baseURL] = &status
	return nil
}

// withoutStore completes a MemberClient whose members report no store.
type withoutStore struct{}

func (withoutStore) ChangeStore(context.Context, string, Access, admin.StoreChange) error {
	return errors.New("these members have no store")
}

// reportOf returns a copy of a member's status.
func (c *fakeCluster) reportOf(ordinal int32) *admin.Status {
	c.t.Helper()
	status, err := c.members.Status(c.t.Context(), c.url(ordinal), Access{})
	c.must(err)
	return ptr.To(*status)
}

func TestSpecStoreOnAnAPIServer(t *testing.T) {
	tier.CI(t)
	c := apiServer(t).ready(t)
	leader := c.reportOf(0)
	leader.Store = fixture.Store()
	c.members.set(c.url(0), leader)
	set := func(store string) {
		c.must(c.admin.Patch(t.Context(), c.resource(),
			client.RawPatch("application/merge-patch+json", []byte(`{"spec":{"store":`+store+`}}`))))
	}
	set(`{"history":{"size":"16Mi"},"featureLevel":11}`)
	refused := c.awaitCondition(v1.ConditionStoreConfigured, metav1.ConditionFalse, v1.ReasonSettingsRefused)
	if !strings.Contains(refused.Message, "cfg-2 is too old") {
		t.Errorf("message: %s", refused.Message)
	}
	c.awaitEvent(v1.ReasonSettingsRefused)
	set(`{"featureLevel":10}`)
	c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
	got, err := json.Marshal(c.resource().Status.Store)
	c.must(err)
	if want := `{"quota":"64Mi","history":{"size":"16Mi","ageSeconds":60,"revisions":100},"featureLevel":10}`; string(got) != want {
		t.Errorf("status.store is %s, want %s", got, want)
	}
}
