package kube

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// machineLabel ties a volume to one life of a node, because a new node of test/harness/kube has its predecessor's name.
const machineLabel = "example.test/machine"

// machineVolume takes the name of a machine.
const machineVolume = `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: machine, labels: {` + machineLabel + `: all}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: %[1]s, labels: {` + machineLabel + `: %[1]s}}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: machine
  local: {path: /tmp/hostpath_pv/%[1]s}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: ` + machineLabel + `, operator: In, values: [%[1]s]}]
`

// offerMachineVolume creates an empty volume that only the present Node of a name can mount.
func (p *fixture) offerMachineVolume(node string) {
	dir, err := os.MkdirTemp(filepath.Join(os.Getenv("CONCLAVE_KUBE_LOGS"), "..", "volumes"), node+"-")
	p.must(err)
	machine := filepath.Base(dir)
	p.ctl("label", "--overwrite", "node", node, machineLabel+"="+machine)
	p.create(fmt.Sprintf(machineVolume, machine))
}

// replaceNodePool replaces the nodes under the production sample as a cloud provider does. It cordons all old nodes,
// and then drains and deletes one at a time. Only the PodDisruptionBudget makes it wait for the operator.
func (s *suite) replaceNodePool(t *testing.T) {
	nodes := []string{"node1", "node2", "node3"}
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		_, _ = s.try(ctx, "", "kubectl", "uncordon", "--selector", machineLabel)
		_, _ = s.try(ctx, "", "kubectl", "delete", "pv,storageclass", "--wait=false", "--selector", machineLabel)
	})
	shop := s.newFixture(t, "pool")
	for _, node := range nodes {
		shop.offerMachineVolume(node)
	}
	s.startProduction(t, shop, s.newFixture(t, "pool-team"),
		"size: 1Gi", "size: 1Gi\n    storageClassName: machine\n  recovery: {memberReplacement: {afterSeconds: 60}}")
	before := shop.connect()

	var attempts, acknowledged atomic.Int64
	var paths []string
	stopWriting := shop.repeat(250*time.Millisecond, func(ctx context.Context) {
		attempt := attempts.Add(1)
		path := fmt.Sprint("/v1/kv/pool/key", attempt)
		if shop.tryPut(ctx, fmt.Sprint("cfg-", attempt%3), path) {
			paths = append(paths, path)
			acknowledged.Add(1)
		}
	})
	began := time.Now()
	shop.ctl("cordon", "--selector", machineLabel)
	for _, node := range nodes {
		shop.replaceNode(node)
		want := acknowledged.Load() + 10
		s.await(t, "writes without the old "+node, fixtureTimeout, func(context.Context) (bool, any) {
			return acknowledged.Load() >= want, acknowledged.Load()
		})
	}
	shop.awaitReason(v1.ConditionMembersReady, v1.ReasonUnschedulable, "No node can mount")
	shop.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
	stopWriting()
	s.recordMeasurement("three nodes with their volumes replaced", time.Since(began))
	s.recordMeasurement("  acknowledged writes, all read back", len(paths))

	after := shop.connect()
	if after.ClusterID != before.ClusterID || after.Voters != 3 {
		t.Errorf("got the cluster %s with %d voters, want %s with 3", after.ClusterID, after.Voters, before.ClusterID)
	}
	for i, path := range paths {
		shop.expect(i%3, shop.adminToken, "GET "+path, "", "200", path)
	}
}

// tryPut writes a key's own path as its value, and reports whether a member has acknowledged that.
func (p *fixture) tryPut(ctx context.Context, member, path string) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var pod corev1.Pod
	err := p.client.Get(ctx, client.ObjectKey{Namespace: p.namespace, Name: member}, &pod)
	if err != nil || !podReady(&pod) {
		return false
	}
	reply, err := send(ctx, pod.Status.PodIP, p.ca, p.adminToken, "PUT "+path, `"`+path+`"`)
	return err == nil && strings.HasPrefix(reply, "20")
}

// replaceNode drains and deletes a Node, and starts a new one with an empty volume.
func (p *fixture) replaceNode(node string) {
	p.await(p.t, "the drain of "+node, 2*fixtureTimeout, func(ctx context.Context) (bool, any) {
		_, err := p.try(ctx, "", "kubectl", "drain", node, "--force", "--delete-emptydir-data")
		return err == nil, err
	})
	p.run(p.t, "kube", "stop", nodeNumber(node))
	p.ctl("delete", "node", node)
	p.run(p.t, "kube", "start", nodeNumber(node))
	p.ctl("wait", "--for=create", "node/"+node, "--timeout=100s")
	p.offerMachineVolume(node)
}
