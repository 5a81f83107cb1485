package backup

import (
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/internal/admin"
)

func TestNewestFirstComparesOneCluster(t *testing.T) {
	got := newestFirst([]string{"down", "behind", "foreign", "newest"}, []admin.Status{
		{},
		{ClusterID: "a", AppliedIndex: 13},
		{ClusterID: "b", AppliedIndex: 99},
		{ClusterID: "a", AppliedIndex: 14},
	})
	if want := []string{"newest", "behind", "down", "foreign"}; !slices.Equal(got, want) {
		t.Errorf("newestFirst() = %v, want %v", got, want)
	}
}
