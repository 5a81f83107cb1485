package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/oldstore"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// putOldKey writes the key that an old store has.
var putOldKey = &config.Put{Namespace: "test", Key: "old", Value: []byte("kept")}

// newOldCluster returns a stopped cluster whose store has an earlier feature level.
func newOldCluster(t *testing.T, level uint64, commands ...oldstore.Command) *mixedCluster {
	t.Helper()
	c := newMixedCluster(t)
	var members []oldstore.Member
	for i := range 3 {
		members = append(members, oldstore.Member{Name: fmt.Sprint("n", i), Address: c.at(i, 1), Dir: c.dir(i)})
	}
	oldstore.Write(t, members, level, commands...)
	c.clusterID = oldstore.ClusterID
	return c
}

// awaitRaised waits until node i is ready, and requires that it has applied the raise by then.
func (c *mixedCluster) awaitRaised(i int) *admin.Store {
	c.t.Helper()
	c.await(i, 2, "/readyz", http.StatusOK, "")
	store := c.status(i).Store
	if store.FeatureLevel != feature.MinLevel {
		c.t.Fatalf("node %d is ready at level %d, want %d", i, store.FeatureLevel, feature.MinLevel)
	}
	return store
}

func TestRaiseTakesOneRevisionAndKeepsSettings(t *testing.T) {
	levels := []uint64{feature.FirstLevel, feature.ChannelLevel, feature.MinLevel - 1}
	for _, level := range tier.ShortSize(levels[:1], levels) {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			chosen := config.Settings{QuotaBytes: 8 << 20, HistoryRevisions: 7}
			c := newOldCluster(t, level, &config.PutSettings{Settings: chosen}, putOldKey)
			for i := range 3 {
				c.start(i)
			}
			for i := range 3 {
				c.awaitRaised(i)
			}
			c.restart(0, 0, 0)
			got := c.store(0)
			if got.SettingsRevision != 3 || got.QuotaBytes != chosen.QuotaBytes || got.HistoryRevisions != 7 {
				t.Errorf("the raised store = %+v, want %+v at revision 3", got, chosen)
			}
			c.await(0, 0, "/v1/kv/test/old", http.StatusOK, "kept")
			c.put(0, "new", "v")
		})
	}
}

func TestRaiseLeavesStoreAtMinLevelAlone(t *testing.T) {
	c := newOldCluster(t, feature.MinLevel, putOldKey)
	c.startAll()
	if header, _ := c.call(0, http.MethodGet, "/v1/settings", "", http.StatusOK); header.Get("Conclave-Revision") != "1" {
		t.Errorf("the store is at revision %s, want 1", header.Get("Conclave-Revision"))
	}
}

// A store stays at level 1 if all its members restart before they have set it up.
func TestRaiseOfUnusedStoreTakesNoRevision(t *testing.T) {
	c := newOldCluster(t, feature.FirstLevel)
	c.levels = [5]uint64{nextLevel, nextLevel, nextLevel}
	for i := range 3 {
		c.start(i)
	}
	c.awaitRaised(0)
	if header, _ := c.call(0, http.MethodGet, "/v1/settings", "", http.StatusOK); header.Get("Conclave-Revision") != "0" {
		t.Errorf("the store is at revision %s, want 0", header.Get("Conclave-Revision"))
	}
}

func TestRaiseNeedsNoDeadMemberAndNoPermission(t *testing.T) {
	enforce := &config.SetAccess{Document: &access.Document{MinimumMode: access.Enforced}}
	c := newOldCluster(t, feature.ChannelLevel, putOldKey, enforce)
	c.start(0)
	c.start(1)
	c.awaitRaised(0)
	c.call(0, http.MethodGet, "/v1/kv/test/old", "", http.StatusUnauthorized)
	c.start(2)
	c.awaitRaised(2)
}

func TestRaisePrecedesFirstWrite(t *testing.T) {
	c := newOldCluster(t, feature.FirstLevel, putOldKey)
	c.startAndWrite()
	if got := c.store(0); got.SettingsRevision != 2 {
		t.Errorf("the raise has revision %d, want 2", got.SettingsRevision)
	}
}

func TestRaiseWaitsForQuorumWhileLocalReadsWork(t *testing.T) {
	tier.Long(t)
	c := newOldCluster(t, feature.ChannelLevel, putOldKey)
	c.start(0)
	c.await(0, 2, "/readyz", http.StatusOK, "")
	if got := c.localValue(0, "old"); got != "kept" {
		t.Errorf("a local read without a quorum = %q, want the stored value", got)
	}
	code, body := sendRequest(t, http.MethodPut, "http://"+c.at(0, 0)+"/v1/kv/test/new", "v")
	if code != http.StatusServiceUnavailable || !strings.Contains(body, `"outcome":"rejected"`) {
		t.Errorf("a write without a quorum = %d %s, want 503 and a rejection", code, body)
	}
	c.start(1)
	c.put(0, "new", "v")
	c.wantLevel(0, feature.MinLevel)
}

func TestRaiseFollowsRecovery(t *testing.T) {
	c := newOldCluster(t, feature.ChannelLevel, putOldKey)
	c.addOptionEdit(func(_ int, o *Options) {
		o.InitialState, o.ClusterID = InitialExisting, strings.Repeat("ab", 16)
		o.RecoverFrom, o.RecoverMember = oldstore.ClusterID, "n0"
	})
	c.start(0)
	c.awaitRaised(0)
	c.await(0, 0, "/v1/kv/test/old", http.StatusOK, "kept")
}
