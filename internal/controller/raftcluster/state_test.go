package raftcluster

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

func TestLeaderTrackerGracePeriod(t *testing.T) {
	var s leaderTracker
	a, b := types.NamespacedName{Namespace: "x", Name: "a"}, types.NamespacedName{Namespace: "y", Name: "a"}
	now := time.Unix(1000, 0)
	s.markSeen(a, now)
	for after, want := range map[time.Duration]bool{0: true, leaderGrace - 1: true, leaderGrace: false} {
		if got := s.seenRecently(a, now.Add(after)); got != want {
			t.Errorf("%v after a sighting: seen lately is %v", after, got)
		}
	}
	if s.seenRecently(b, now) {
		t.Error("a sighting counts for another cluster")
	}
	s.forget(a)
	if s.seenRecently(a, now) {
		t.Error("a cluster that is gone is remembered")
	}
}
