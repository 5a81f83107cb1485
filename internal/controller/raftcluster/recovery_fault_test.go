package raftcluster

import (
	"fmt"
	"math/rand/v2"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// quorumLoss simulates a cluster of three that has lost its quorum. It tracks each volume's cluster, each pod's
// configuration, and the recovered group.
type quorumLoss struct {
	*fakeCluster
	from      string
	disks     map[types.UID]string
	told      map[types.UID]string
	survivor  types.UID
	recovered *group
}

// simulate does once what the StatefulSet's controller, the kubelets and the nodes would.
func (w *quorumLoss) simulate() {
	w.t.Helper()
	set, config := &appsv1.StatefulSet{}, &corev1.ConfigMap{}
	w.must(w.get(set, w.name))
	w.must(w.get(config, resources.ConfigMapName(w.name)))
	revision := set.Spec.Template.Annotations[v1.AnnotationConfigHash]
	if set.Status.ObservedGeneration != set.Generation || set.Status.UpdateRevision != revision {
		set = w.roll(revision)
	}
	for ordinal := range int32(3) {
		claim, pod := w.simulateVolume(set, ordinal), &corev1.Pod{}
		w.members.set(w.url(ordinal), nil)
		if claim == nil || w.get(pod, resources.PodName(w.name, ordinal)) != nil {
			continue
		}
		if _, ok := w.told[pod.UID]; !ok {
			w.told[pod.UID] = config.Data["node.yaml"]
		}
		w.run(ordinal, pod.Name, claim, w.told[pod.UID])
	}
}

// run lets a node be what its volume and its configuration file make it.
func (w *quorumLoss) run(ordinal int32, name string, claim *corev1.PersistentVolumeClaim, file string) {
	w.t.Helper()
	cluster := fixture.Setting(file, "cluster-id")
	if w.disks[claim.UID] == "" {
		w.disks[claim.UID] = cluster
	}
	status := &admin.Status{
		Name:      name,
		MemberID:  idOn(claim),
		ClusterID: cluster,
		Address:   name + ":8401",
		Version:   "1.0.0",
		Term:      2,
	}
	switch own := w.disks[claim.UID]; {
	case own != cluster && fixture.Setting(file, "recover-from") == own && fixture.Setting(file, "recover-member") == name:
		if w.recovered != nil || claim.UID != w.survivor {
			w.t.Fatalf("%s is recovered from claim %s", name, claim.UID)
		}
		w.disks[claim.UID] = cluster
		w.recovered = &group{
			members: []admin.Member{{MemberID: idOn(claim), Name: name, Role: "Voter"}},
			index:   1,
			leader:  idOn(claim),
		}
		w.members.setStatus(w.url(ordinal), w.recovered, status)
	case own != cluster: // it doesn't start
	case own != w.from:
		w.members.setStatus(w.url(ordinal), w.recovered, status)
	default:
		status.State = admin.StateAwaitingAdd
		if claim.UID == w.survivor {
			status.State, status.Role, status.LastTerm, status.LastIndex = admin.StateRunning, "Candidate", 2, 40
			for i := range int32(3) {
				member := admin.Member{Name: resources.PodName(w.name, i), MemberID: idOn(claim), Role: "Voter"}
				if i != ordinal {
					member.MemberID = fixture.MemberID(member.Name)
				}
				status.Members = append(status.Members, member)
			}
		}
		w.members.set(w.url(ordinal), status)
	}
}

// keepsSurvivor fails the test when the volume from which the cluster is recovered is gone,
// or another one goes before it is.
func (w *quorumLoss) keepsSurvivor(before map[types.UID]bool) {
	w.t.Helper()
	now := w.claims()
	for uid := range before {
		if !now[uid] && (uid == w.survivor || w.recovered == nil) {
			w.t.Fatalf("claim %s was deleted; the survivor's is %s, recovered: %v", uid, w.survivor, w.recovered != nil)
		}
	}
}

// claims are the UIDs of the volumes that are there to stay.
func (w *quorumLoss) claims() map[types.UID]bool {
	w.t.Helper()
	var list corev1.PersistentVolumeClaimList
	w.must(w.admin.List(w.t.Context(), &list, client.InNamespace(w.namespace)))
	there := map[types.UID]bool{}
	for i := range list.Items {
		if list.Items[i].DeletionTimestamp == nil {
			there[list.Items[i].UID] = true
		}
	}
	return there
}

// loseQuorum replaces the volumes of members 0 and 2 by empty ones.
func (w *quorumLoss) loseQuorum() {
	w.t.Helper()
	for ordinal := range int32(3) {
		claim, pod := &corev1.PersistentVolumeClaim{}, &corev1.Pod{}
		w.must(w.get(claim, resources.ClaimName(w.name, ordinal)))
		if ordinal == 1 {
			w.survivor, w.disks[claim.UID] = claim.UID, w.from
			continue
		}
		w.must(w.get(pod, resources.PodName(w.name, ordinal)))
		w.must(w.admin.Delete(w.t.Context(), claim))
		w.must(w.admin.Delete(w.t.Context(), pod, client.GracePeriodSeconds(0)))
	}
	for range 3 {
		w.simulate()
	}
}

// TestRecoverySurvivesFaultsOfEveryCall recovers a cluster while calls fail at random,
// before or after they have had their effect, and the cache lags behind.
func TestRecoverySurvivesFaultsOfEveryCall(t *testing.T) {
	tier.Long(t)
	seeds := tier.Size[uint64](3, 8)
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			cluster := fixture.Cluster(3)
			cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled // the client in memory can't apply one
			api := apiInMemory(t, cluster)
			f := &faults{random: rand.New(rand.NewPCG(seed, 2)), seen: map[string]client.Object{}}
			members := &fakeMembers{}
			c := &fakeCluster{
				t:           t,
				environment: &environment{admin: api, members: members},
				namespace:   cluster.Namespace,
				name:        cluster.Name,
			}
			r := &Reconciler{
				Client: f.client(api, true), Live: f.client(api, false), Members: faultyMembers{members, f},
				Events: &events.FakeRecorder{}, DefaultImage: fixture.Image,
				signingKeys: keySource{last: publishedKeys()},
			}
			pass := func() error {
				_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(cluster)})
				return err
			}
			old := &group{}
			for range 60 {
				c.must(pass())
				if c.get(&appsv1.StatefulSet{}, c.name) == nil {
					c.simulate(old)
				}
			}
			c.isSettled(old, 3)
			w := &quorumLoss{
				fakeCluster: c,
				from:        c.resource().Status.ClusterID,
				disks:       map[types.UID]string{},
				told:        map[types.UID]string{},
			}
			w.loseQuorum()
			asked := c.resource()
			before := asked.DeepCopy()
			asked.Spec.Recovery.QuorumLoss = v1.QuorumLossSpec{
				Mode: v1.QuorumLossManual, Survivor: "cfg-1", ConfirmClusterID: w.from,
			}
			asked.Generation++ // as an API server would
			c.must(api.Patch(t.Context(), asked, client.MergeFrom(before)))
			for i := range 400 {
				if f.oneIn = 8; i >= 200 {
					f.oneIn = 0
				}
				there := w.claims()
				err := pass() // the next reconcile retries
				w.keepsSurvivor(there)
				if i == 399 {
					c.must(err)
				}
				w.simulate()
			}
			if w.recovered == nil {
				t.Fatalf("nothing was recovered: %+v", c.resource().Status)
			}
			c.isSettled(w.recovered, 3)
			status := c.resource().Status
			if status.Recovery == nil || status.Recovery.Survivor != "cfg-1" ||
				status.Recovery.FromClusterID != w.from || status.ClusterID == w.from {
				t.Errorf("the status tells of %+v, in cluster %s", status.Recovery, status.ClusterID)
			}
			t.Logf("%d calls failed, %d reads were old", f.injected, f.stale)
		})
	}
}
