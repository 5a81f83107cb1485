package replicator

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

func TestOnlyFullFollowerIsRetryable(t *testing.T) {
	for err, want := range map[error]*problem.Kind{
		replica.ErrFollowerDiskFull: problem.MemberDiskFull,
		replica.ErrDiskFull:         problem.DiskFull,
	} {
		if got := problem.KindOf(toStoreError(err)); got != want {
			t.Errorf("the kind of %q is %+v, want %+v", err, got, want)
		}
	}
}
