package kube

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// pacingRows need a Kubernetes without the CRDs, and leave it so.
var pacingRows = []row{{
	name: "pace an upgrade from the last release", tier: tier.Release, needs: aWriter | nodeControl,
	run:      (*suite).paceUpgrade,
	expected: "Five clusters upgrade two at a time, across a restart of the operator. Waiting clusters restart nothing. No write fails.",
}, {
	name: "downgrade to the last release", tier: tier.Release, needs: nodeControl, run: (*suite).downgradeOperator,
	expected: "The operator holds an image that lacks the feature level. A pinned cluster survives `helm rollback`. The older operator creates and scales clusters with the new image.",
}}

const (
	maxConcurrent = 2
	pacingTimeout = 20 * time.Minute
	// sampleInterval keeps the twenty requests of each sample from starving the API server.
	sampleInterval = 500 * time.Millisecond
)

// smallCluster returns a RaftCluster with further fields of its spec. It has long timeouts, so that fifteen members on
// one machine cause no elections.
func smallCluster(name, fields string) string {
	return raftCluster(name, `
  raft: {heartbeatIntervalMilliseconds: 300, electionTimeoutMinMilliseconds: 2000, electionTimeoutMaxMilliseconds: 4000},
  pod: {resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 512Mi}}}, `+fields)
}

// clusterSnapshot holds the state that must not change while a cluster waits for its upgrade.
type clusterSnapshot struct{ pods, config, template, image string }

// snapshot returns a cluster's current clusterSnapshot. It reads the StatefulSet last: if that has the old
// image, the rest was read before the upgrade.
func (u *installation) snapshot(name string) clusterSnapshot {
	var snapshot clusterSnapshot
	pods, err := u.pods(u.t.Context(), name)
	u.must(err)
	for _, pod := range pods {
		for _, container := range pod.Status.ContainerStatuses {
			snapshot.pods += fmt.Sprintln(pod.UID, container.ContainerID, pod.DeletionTimestamp != nil)
		}
	}
	var config corev1.ConfigMap
	u.must(u.client.Get(u.t.Context(), client.ObjectKey{Namespace: u.namespace, Name: name + "-config"}, &config))
	snapshot.config = fmt.Sprint(config.Data)
	var set appsv1.StatefulSet
	u.must(u.client.Get(u.t.Context(), client.ObjectKey{Namespace: u.namespace, Name: name}, &set))
	snapshot.template = set.Spec.Template.String()
	snapshot.image = set.Spec.Template.Spec.Containers[0].Image
	return snapshot
}

func (u *installation) expectSnapshot(name string, want clusterSnapshot) {
	u.t.Helper()
	if got := u.snapshot(name); got != want {
		u.t.Fatalf("cluster %s:\n got %+v\nwant %+v", name, got, want)
	}
}

// readyReason returns the reason of Ready, or "" if the status is about an earlier spec.
func (u *installation) readyReason(name string) string {
	cluster, err := u.cluster(u.t.Context(), name)
	u.must(err)
	ready := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionReady)
	if ready == nil || ready.ObservedGeneration != cluster.Generation {
		return ""
	}
	return ready.Reason
}

// runsImage reports whether all three pods of a cluster are Ready with an image.
func (u *installation) runsImage(name, image string) bool {
	pods, err := u.pods(u.t.Context(), name)
	u.must(err)
	return len(pods) == 3 && !slices.ContainsFunc(pods, func(pod corev1.Pod) bool {
		return !podReady(&pod) || pod.Spec.Containers[0].Image != image
	})
}

func (u *installation) awaitImage(name, image, reason string) {
	u.t.Helper()
	u.await(u.t, name+" to be "+reason+" with "+image, fixtureTimeout, func(context.Context) (bool, any) {
		got := u.readyReason(name)
		return got == reason && u.runsImage(name, image), got
	})
}

func (u *installation) helm(args ...string) {
	u.t.Helper()
	u.run(u.t, "helm", append(args, "--namespace", operatorNamespace, "--wait", "--timeout", "100s")...)
}

func (u *installation) upgradeOperator() {
	u.t.Helper()
	_, tag, _ := splitImage(u.image)
	values := fmt.Sprintf("image.tag=%s,upgrade.maxConcurrent=%d", tag, maxConcurrent)
	u.helm("upgrade", release, os.Getenv(variableChart), "--reset-then-reuse-values", "--set", values)
}

// startLightWriter starts a writer with one worker, for rows that run several clusters.
func (u *installation) startLightWriter(cluster string) *writerPod {
	w := &writerPod{suite: u.suite, name: "writer-" + cluster, keyPrefix: "writer", target: cluster}
	u.startClientOf(u.t, cluster, w.name, u.writerImage, "", corev1.RestartPolicyNever,
		"/writer", "--name="+w.keyPrefix, "--workers=1", "--pause=50ms", "--attempts=2", "--timeout=5s")
	return w
}

func (s *suite) paceUpgrade(t *testing.T) {
	u := s.prepareRelease(t)
	u.helm("install", release, u.chart)
	names := []string{sampleCluster, "two", "three", "four", "five"}
	for _, name := range names {
		u.applyAll(smallCluster(name, "replicas: 3, "+openAccess))
	}
	before := map[string]clusterSnapshot{}
	var writers []*writerPod
	for _, name := range names {
		u.awaitImage(name, u.oldImage(), v1.ReasonAllGood)
		writers = append(writers, u.startLightWriter(name))
	}
	for _, w := range writers {
		w.awaitWrites(t, enoughWrites)
		w.mark(t, "asked")
		before[w.target] = u.snapshot(w.target)
	}

	began := time.Now()
	u.upgradeOperator()
	u.watchPace(before)
	s.recordReadyTime("helm upgrade -> five clusters upgraded", began)
	total := *s.current
	for _, w := range writers {
		u.awaitImage(w.target, u.image, v1.ReasonAllGood)
		s.expectNoFailedWrite(t, "paced upgrade of "+w.target, w.stop(t))
		total.pause = max(total.pause, s.current.pause)
	}
	*s.current = total
}

// watchPace samples the clusters until all run the new image. It restarts the operator once, while
// every slot is taken.
func (u *installation) watchPace(before map[string]clusterSnapshot) {
	finished, saidPending := map[string]bool{}, map[string]bool{}
	peak := 0
	u.await(u.t, "all clusters to be upgraded", pacingTimeout, func(context.Context) (bool, any) {
		time.Sleep(sampleInterval)
		var started []string
		for name, want := range before {
			switch got := u.snapshot(name); {
			case got.image != want.image:
				started = append(started, name)
			case got != want:
				u.t.Fatalf("waiting cluster %s:\n got %+v\nwant %+v", name, got, want)
			case u.readyReason(name) == v1.ReasonUpgradePending:
				saidPending[name] = true
			}
		}
		// Check for finished upgrades after started ones. Otherwise, a slot that moves to another cluster
		// between the reads would count twice.
		for _, name := range started {
			if u.runsImage(name, u.image) {
				finished[name] = true
			}
		}
		upgrading := len(started) - len(finished)
		if upgrading == maxConcurrent && peak < maxConcurrent {
			u.run(u.t, "kubectl", "--namespace", operatorNamespace, "delete", "pod", "--all", "--wait=false")
		}
		peak = max(peak, upgrading)
		return len(finished) == len(before), fmt.Sprint("started ", started, ", finished ", finished)
	})
	u.recordMeasurement("most clusters upgrading at a time", peak)
	if peak != maxConcurrent {
		u.t.Errorf("got %d clusters upgrading at a time, want %d", peak, maxConcurrent)
	}
	if want := len(before) - maxConcurrent; len(saidPending) < want {
		u.t.Errorf("got UpgradePending from %v, want it from at least %d clusters", saidPending, want)
	}
}

// downgradeOperator follows the section Downgrade of docs/operate/upgrade.md with a pinned image, so that the last
// release's operator runs new members.
func (s *suite) downgradeOperator(t *testing.T) {
	u := s.prepareRelease(t)
	u.helm("install", release, u.chart)
	u.upgradeOperator()
	u.applyAll(smallCluster(sampleCluster, "replicas: 3, "+openAccess))
	u.awaitImage(sampleCluster, u.image, v1.ReasonAllGood)
	s.runInPod(t, "put", "put", "app", "greeting", "--value", "kept")
	pvcs, err := s.objects(t.Context(), sampleCluster, pvcKind)
	u.must(err)
	setImage := func(image, reason string) {
		u.patch(`{"image": {"reference": "` + image + `"}}`)
		u.awaitImage(sampleCluster, u.image, reason)
	}

	before := u.snapshot(sampleCluster)
	setImage("conclave:0.9.0", v1.ReasonDowngradeHeld) // The operator goes by the tag, so no pod needs this image.
	u.expectSnapshot(sampleCluster, before)
	setImage(u.image, v1.ReasonAllGood)

	u.rollBackOperator()
	u.createAndScale("plain", "tls: {mode: Disabled}")
	u.createAndScale("minimal", "")
	u.awaitImage(sampleCluster, u.image, v1.ReasonAllGood)
	if got := u.snapshot(sampleCluster); got.pods != before.pods {
		t.Errorf("the older operator changed the pinned members from\n%s\nto\n%s", before.pods, got.pods)
	}

	u.patch(`{"image": {"reference": null}}`)
	u.awaitImage(sampleCluster, u.oldImage(), v1.ReasonAllGood)
	s.checkPVCs(t, pvcs)
	if got := s.runInPod(t, "get", "get", "app", "greeting"); got != "kept" {
		t.Errorf("got the value %q, want kept", got)
	}
}

// rollBackOperator returns the chart to the last release, and waits until the newer operator's pod is gone.
func (u *installation) rollBackOperator() {
	u.t.Helper()
	u.helm("rollback", release, "1")
	u.await(u.t, "only the older operator to run", fixtureTimeout, func(ctx context.Context) (bool, any) {
		pods, err := u.operatorPods(ctx)
		return len(pods) == 1 && pods[0].Spec.Containers[0].Image == u.oldImage(), fmt.Sprint(len(pods), " pods, ", err)
	})
}

// createAndScale creates a cluster of one with the new image, scales it to three, delivers a key and deletes it.
func (u *installation) createAndScale(name, fields string) {
	u.t.Helper()
	spec := "image: {reference: " + u.image + "}, storage: {retention: {whenDeleted: Delete}}, " + fields
	u.applyAll(smallCluster(name, "replicas: 1, "+spec))
	u.ctl("wait", "--for=condition=Ready", "--timeout=110s", "raftcluster/"+name)
	u.applyAll(smallCluster(name, "replicas: 3, "+spec))
	u.awaitImage(name, u.image, v1.ReasonAllGood)
	u.applyAll(exportOf(name))
	u.must(u.deliver(u.t.Context(), name, "hello"))
	u.ctl("delete", "configexport/"+name, "configset/"+name)
	u.eraseCluster(u.t, name)
}
