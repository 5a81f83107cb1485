package backup

import (
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

func TestNewestFirstComparesOneCluster(t *testing.T) {
	status := func(clusterID, memberID string, applied uint64) admin.Status {
		return admin.Status{
			ClusterID: clusterID, MemberID: memberID, AppliedIndex: applied,
			Members: []admin.Member{{MemberID: memberID}},
		}
	}
	for name, test := range map[string]struct {
		third   admin.Status
		want    []string
		differs bool
	}{
		"one cluster":   {status("a", "1", 99), []string{"third", "newest", "behind", "down"}, false},
		"another ID":    {status("b", "1", 99), []string{"newest", "behind", "down", "third"}, true},
		"other members": {status("a", "2", 99), []string{"newest", "behind", "down", "third"}, true},
	} {
		got, difference := newestFirst([]string{"down", "behind", "third", "newest"},
			[]admin.Status{{}, status("a", "1", 13), test.third, status("a", "1", 14)})
		if !slices.Equal(got, test.want) || (difference != nil) != test.differs {
			t.Errorf("%s: newestFirst() = %v, %v, want %v and a difference: %t",
				name, got, difference, test.want, test.differs)
		}
	}
}
