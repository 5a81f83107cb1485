package kube

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// upgradeOpenClusters takes two clusters that name no access mode through the upgrade and back, under writes and
// deliveries. One has a pinned image. They start from the backup of an open store, because a new store is closed.
func (s *suite) upgradeOpenClusters(t *testing.T) {
	const pinned = "pinned"
	names := []string{sampleCluster, pinned}
	u := s.prepareRelease(t)
	u.helm("install", release, u.chart)
	u.storeLevel5Backup()
	u.applyAll(smallCluster(sampleCluster, "replicas: 3, "+fromLevel5Backup),
		smallCluster(pinned, "replicas: 3, image: {reference: "+u.oldImage()+"}, "+fromLevel5Backup),
		smallCluster("plain",
			"replicas: 1, tls: {mode: Disabled}, storage: {retention: {whenDeleted: Delete}}, "+fromLevel5Backup))
	var loads []*clusterLoad
	for _, name := range names {
		u.awaitImage(name, u.oldImage(), v1.ReasonAccessUndeclared)
		loads = append(loads, u.startLoad(name))
	}
	for _, load := range loads {
		load.awaitProgress("asked")
	}
	before := u.snapshot(pinned)

	began := time.Now()
	u.upgradeOperator()
	u.awaitImage(sampleCluster, u.image, v1.ReasonAccessUndeclared)
	u.awaitImage(pinned, u.oldImage(), v1.ReasonAccessUndeclared)
	s.recordReadyTime("helm upgrade -> open clusters upgraded", began)
	total := *s.current
	u.awaitLevel(9, names...)
	for _, load := range loads {
		load.awaitProgress("upgraded")
	}

	// A new member's directory is empty, but it must neither close the store nor demand TLS.
	u.ctl("patch", "raftcluster/plain", "--type=merge", `--patch={"spec": {"replicas": 3}}`)
	u.awaitImage("plain", u.image, v1.ReasonAccessUndeclared)
	u.expectOpen("plain")
	u.eraseCluster(t, "plain")

	u.rollBackOperator()
	for _, name := range names {
		u.awaitImage(name, u.oldImage(), v1.ReasonAccessUndeclared)
	}
	if got := u.snapshot(pinned); got.pods != before.pods {
		t.Errorf("the pinned members changed from\n%s\nto\n%s", before.pods, got.pods)
	}
	for _, load := range loads {
		load.awaitProgress("rolled back")
		load.finish()
		total.pause = max(total.pause, s.current.pause)
	}
	*s.current = total
}

// awaitLevel waits until the status of each cluster has a feature level.
func (p *fixture) awaitLevel(level int, clusters ...string) {
	p.t.Helper()
	for _, name := range clusters {
		p.awaitField("raftcluster/"+name, ".status.store.featureLevel", fmt.Sprint(level))
	}
}

// expectOpen checks that each of a cluster's three members takes a write without credentials.
func (u *installation) expectOpen(cluster string) {
	u.t.Helper()
	for _, pod := range u.memberPods(u.t, cluster) {
		_, err := requestPod(u.t.Context(), &pod, "PUT", "/v1/kv/app/"+pod.Name, []byte("open"))
		u.must(err)
	}
}

// A clusterLoad is a writer pod, and a loop that delivers one value after another from a ConfigSet to a ConfigMap.
type clusterLoad struct {
	*installation
	writer    *writerPod
	delivered atomic.Int64
	// slowest is the longest time that a delivery took. Read it after stopDeliveries.
	slowest        time.Duration
	stopDeliveries func()
}

func (u *installation) startLoad(cluster string) *clusterLoad {
	u.applyAll(exportOf(cluster))
	l := &clusterLoad{installation: u, writer: u.startLightWriter(cluster)}
	ctx, cancel := context.WithCancel(u.t.Context())
	var delivering sync.WaitGroup
	delivering.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
			began := time.Now()
			err := u.deliver(ctx, cluster, fmt.Sprint("value-", l.delivered.Load()))
			if err != nil && ctx.Err() == nil {
				u.t.Error(err)
				return
			}
			l.delivered.Add(1)
			l.slowest = max(l.slowest, time.Since(began))
		}
	})
	l.stopDeliveries = func() {
		cancel()
		delivering.Wait()
	}
	u.t.Cleanup(l.stopDeliveries)
	return l
}

// awaitProgress sets a mark in the writer's history, and waits for writes and a whole delivery after it.
func (l *clusterLoad) awaitProgress(mark string) {
	l.t.Helper()
	l.writer.mark(l.t, mark)
	want := l.delivered.Load() + 2
	l.writer.awaitWrites(l.t, 20)
	l.await(l.t, "a delivery from "+l.writer.target, fixtureTimeout, func(context.Context) (bool, any) {
		return l.delivered.Load() >= want, l.delivered.Load()
	})
}

// finish ends the load, and checks that no request has failed.
func (l *clusterLoad) finish() {
	l.t.Helper()
	cluster := l.writer.target
	l.stopDeliveries()
	l.expectNoFailedRequest(l.t, "cluster "+cluster, l.writer.stop(l.t))
	l.recordMeasurement("  deliveries", l.delivered.Load())
	l.recordMeasurement("  slowest delivery", l.slowest)
	l.ctl("delete", "configexport/"+cluster, "configset/"+cluster)
}

// exportOf returns a ConfigExport of the keys that deliver writes. It has its cluster's name.
func exportOf(cluster string) string {
	return fmt.Sprintf("apiVersion: conclave.dev/v1\nkind: ConfigExport\nmetadata: {name: %s}\n"+
		"spec: {cluster: {name: %[1]s}, source: {prefix: app/}}", cluster)
}

// deliver applies a ConfigSet with a value, and waits until the ConfigMap of exportOf has it.
func (u *installation) deliver(ctx context.Context, cluster, value string) error {
	set := fmt.Sprintf("apiVersion: conclave.dev/v1\nkind: ConfigSet\nmetadata: {name: %s}\n"+
		"spec: {cluster: {name: %[1]s}, prefix: app/, data: {greeting: %s}}", cluster, value)
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	if _, err := u.try(ctx, set, "kubectl", "--namespace", u.namespace, "apply", "--filename=-"); err != nil {
		return err
	}
	var exported corev1.ConfigMap
	for exported.Data["greeting"] != value {
		time.Sleep(5 * pollInterval)
		err := u.client.Get(ctx, client.ObjectKey{Namespace: u.namespace, Name: cluster}, &exported)
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("ConfigMap %s has %v, want the greeting %s: %w", cluster, exported.Data, value, err)
		}
	}
	return nil
}
