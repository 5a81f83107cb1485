package disk

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// The caller clears the status's error when rewrite returns.
func TestAFailingRewriteEndsWhenItIsNoLongerNeeded(t *testing.T) {
	dir := t.TempDir()
	if err := badgerlog.Format(dir, badgerlog.Identity{ClusterID: "c", Member: raft.MemberID(1), Name: "a"}); err != nil {
		t.Fatal(err)
	}
	log, err := badgerlog.Open(dir, badgerlog.Options{ClusterID: "c"})
	if err != nil {
		t.Fatal(err)
	}
	if err := log.Close(); err != nil { // Every step fails from now on.
		t.Fatal(err)
	}
	failures := 0
	rewriter := &Rewriter{Log: log}
	if !rewriter.Rewrite(t.Context(), nil, func() bool { return failures == 0 }, func(error) { failures++ }) ||
		failures != 1 {
		t.Errorf("the rewrite didn't end after its first failure, but after %d", failures)
	}
}
