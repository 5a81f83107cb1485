package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/config"
)

// nextLevel is a feature level that only tests know.
const nextLevel = config.FeatureLevel + 1

func (c *mixedCluster) wantLevel(i int, want uint64) {
	c.t.Helper()
	if got := c.store(i).FeatureLevel; got != want {
		c.t.Fatalf("node %d is at level %d, want %d", i, got, want)
	}
}

// tryChange makes a membership change that may be refused. It retries through elections.
func (c *mixedCluster) tryChange(kind admin.ChangeKind, member admin.NewMember) (err error) {
	for range 20 {
		_, err = c.admin(c.leader()).ChangeMembership(c.t.Context(), admin.Change{Kind: kind, Member: member})
		if code := problemCode(err); code != admin.CodeNotLeader && code != "no_leader" && code != "store_unavailable" {
			break
		}
	}
	return err
}

func TestANewClusterStartsAtTheNewestCommonLevel(t *testing.T) {
	c := newMixedCluster(t)
	c.levels = [5]uint64{nextLevel + 1, nextLevel, nextLevel + 1}
	c.startAndWrite()
	if header, _ := c.call(0, http.MethodGet, "/v1/settings", "", http.StatusOK); header.Get("Conclave-Revision") != "3" {
		t.Errorf("three writes end at revision %s", header.Get("Conclave-Revision"))
	}
	if _, err := c.admin(0).Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i := range 2 { // One starts from its snapshot, the other from its log.
		c.restart(i, 0, nextLevel+1)
		c.wantLevel(i, nextLevel)
	}
}

func TestAMemberTooOldForTheStoreIsNeitherAddedNorPromoted(t *testing.T) {
	c := newMixedCluster(t)
	c.levels = [5]uint64{nextLevel, nextLevel, nextLevel}
	c.memory[0], _ = memoryHolding(40) // Auto-sizing must not interfere with the first feature level.
	c.startAll()
	late := c.startExtraNode()
	member := c.newMember(late)
	wantProblem(t, c.tryChange(admin.AddLearner, member), admin.CodeMemberTooOld, "n3")
	c.down(late)
	c.change(admin.AddLearner, member)
	wantProblem(t, c.tryChange(admin.Promote, member), "no_contact", "check that the member runs")
	c.levels[late] = nextLevel
	c.start(late)
	c.await(late, 2, "/readyz", http.StatusOK, "")
	c.wantLevel(late, nextLevel)
	c.down(late)
	c.levels[late] = config.FeatureLevel
	c.start(late)
	c.await(late, 2, "/readyz", http.StatusServiceUnavailable, "parked")
	wantProblem(t, c.tryChange(admin.Promote, member), admin.CodeMemberTooOld, "n3")
}

func TestAnUpgradeDoesNotRaiseTheLevelOfAnEmptyCluster(t *testing.T) {
	c := newMixedCluster(t)
	c.levels[2] = nextLevel
	c.startAll()
	for i := range 3 {
		c.restart(i, 0, nextLevel)
		c.wantLevel(i, config.FeatureLevel)
	}
	c.put(0, "k", "v")
	c.restart(1, 0, config.FeatureLevel) // Going back is still possible.
	c.await(1, 0, "/v1/kv/test/k", http.StatusOK, "v")
}

func TestRaisingTheLevelNeedsEveryMember(t *testing.T) {
	c := newMixedCluster(t)
	c.levels = [5]uint64{nextLevel, nextLevel}
	c.startAll()
	late := c.startExtraNode()
	c.change(admin.AddLearner, c.newMember(late))
	raise := fmt.Sprintf(`{"featureLevel":%d}`, nextLevel)
	refused := func(code, text string) {
		t.Helper()
		for i := range 2 { // At least one is a follower.
			_, err := c.changeStore(i, admin.StoreChange{FeatureLevel: nextLevel})
			wantProblem(t, err, code, text)
			if _, body := c.call(i, http.MethodPut, "/v1/settings", raise, http.StatusConflict); !strings.Contains(body, text) {
				t.Fatalf("the refusal lacks %q: %s", text, body)
			}
		}
		c.wantLevel(0, config.FeatureLevel)
	}
	refused(admin.CodeMemberTooOld, "upgrade n2")
	if _, body := c.call(2, http.MethodPut, "/v1/settings", raise, http.StatusBadRequest); !strings.Contains(body, "n2") {
		t.Errorf("the older member doesn't name itself: %s", body)
	}
	c.restart(2, 0, nextLevel)
	refused(admin.CodeMemberTooOld, "upgrade n3")
	c.restart(late, 0, nextLevel)
	c.down(2)
	refused(admin.CodeMemberUnheard, "no answer from n2")
	c.restart(2, 0, nextLevel)
	c.call(0, http.MethodPut, "/v1/settings", raise, http.StatusOK)
	for i := range 4 {
		c.wantLevel(i, nextLevel)
	}
	_, err := c.changeStore(0, admin.StoreChange{FeatureLevel: config.FeatureLevel})
	wantProblem(t, err, admin.CodeFeatureLevel, "lowered")
}

func TestSettingsSavedAtLowerLevelFitANewCluster(t *testing.T) {
	c := newMixedCluster(t)
	c.startAll()
	for _, level := range []uint64{1, config.FeatureLevel - 1} {
		saved := fmt.Sprintf(`{"quotaBytes":1048576,"featureLevel":%d}`, level)
		header, _ := c.call(0, http.MethodPut, "/v1/settings", saved, http.StatusOK)
		if warning := header.Get("Conclave-Warning"); !strings.Contains(warning, "can't be lowered") {
			t.Errorf("PUT %s: the warning is %q, want that the level can't be lowered", saved, warning)
		}
		c.wantLevel(0, config.FeatureLevel)
	}
}
