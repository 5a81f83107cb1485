package kube

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// scaleCluster scales to five, three, one and three members under load. The writer may send each request twice,
// because a removed member has left the Service but rejects requests on open connections. The operator is
// replaced during the first step, and must resume it.
func (s *suite) scaleCluster(t *testing.T) {
	w := s.startWriter(t, "while-scaling", "", "--attempts=2")
	w.mark(t, "asked")
	asked := time.Now()
	steps := []struct {
		replicas int
		mark     string
	}{{5, "from 3 to 5"}, {3, "from 5 to 3"}, {1, "from 3 to 1"}, {3, "from 1 to 3"}}
	for i, step := range steps {
		w.mark(t, step.mark)
		began := time.Now()
		s.kubectl(t, "scale", "raftcluster", sampleCluster, "--replicas", strconv.Itoa(step.replicas))
		if i == 0 {
			s.awaitOperation(t)
			s.replaceOperator(t)
		}
		s.awaitSize(t, step.replicas)
		s.recordMeasurement("scaled "+step.mark, time.Since(began))
		w.awaitWrites(t, enoughWrites)
	}
	s.recordReadyTime("all of it", asked)
	h := w.stop(t)
	for i, step := range steps {
		until := "stopped"
		if i+1 < len(steps) {
			until = steps[i+1].mark
		}
		s.recordMeasurement("  longest pause of writes "+step.mark, h.LongestPause(h.At(step.mark), h.At(until)).Length())
	}
	s.expectNoFailedWrite(t, "scale", h)
}

// awaitOperation waits until the operator has begun to change the membership.
func (s *suite) awaitOperation(t *testing.T) {
	t.Helper()
	s.await(t, "an operation to begin", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		return cluster.Status.Operation != nil, cluster.Status.Conditions
	})
}

// awaitSize waits until the cluster is Ready with exactly this many voters, pods and PVCs, and has no learner or
// running operation.
func (s *suite) awaitSize(t *testing.T, replicas int) {
	t.Helper()
	s.await(t, fmt.Sprintf("%d members", replicas), settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		status := cluster.Status
		ready := meta.FindStatusCondition(status.Conditions, v1.ConditionReady)
		pods, podsErr := s.pods(ctx, sampleCluster)
		pvcs, claimsErr := s.objects(ctx, sampleCluster, pvcKind)
		seen := fmt.Sprintf("%d voters, %d learners, %d pods, %d claims, operation %+v, %+v, %v %v",
			status.Voters, status.Learners, len(pods), len(pvcs), status.Operation, ready, podsErr, claimsErr)
		done := podsErr == nil && claimsErr == nil && ready != nil && ready.Status == "True" &&
			ready.ObservedGeneration == cluster.Generation &&
			int(status.Voters) == replicas && status.Learners == 0 && status.Operation == nil &&
			len(pods) == replicas && len(pvcs) == replicas
		return done, seen
	})
}
