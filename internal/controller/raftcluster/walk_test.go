package raftcluster

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// This file applies random edits and faults to a cluster, and checks that the operator never causes a loss of
// quorum, never changes two voters at once, and loses no acknowledged write. Once the edits stop, the cluster
// must converge to its spec and the operator must stop writing.

var (
	walkSeeds = flag.Uint64("walks", tier.Size[uint64](4, 500), "random walks of edits")
	apiWalks  = flag.Uint64("api-walks", tier.Size[uint64](1, 10), "those of them on an API server")
	walkFirst = flag.Uint64("first-walk", 1, "seed of the first random walk")
	walkSteps = flag.Int("walk-edits", 12, "edits in each random walk")
)

// convergenceTicks is how many seconds a cluster has to become what is asked, once
// nobody changes anything any more: silent members are waited for.
const convergenceTicks = 1500

// run lets n seconds pass.
func (w *walk) run(n int) {
	for range n {
		_ = w.pass() // what failed is tried again in the next pass
		w.tick()
	}
}

// applyEdits makes one edit after the other, with some time in between.
func (w *walk) applyEdits(edits int) {
	for range edits {
		edit := walkEdits[w.random.IntN(len(walkEdits))]
		w.tracef("%s", edit.name)
		edit.do(w)
		w.run(w.random.IntN(30))
	}
}

// converge waits until the cluster is as asked.
func (w *walk) converge(replicas int32) {
	w.t.Helper()
	var missing string
	for range convergenceTicks {
		err := w.pass()
		w.tick()
		if err != nil {
			w.fail("without faults a pass ends with %v", err)
		}
		if missing = w.missing(replicas); missing == "" {
			return
		}
	}
	w.fail("%d seconds after the last edit: %s", convergenceTicks, missing)
}

// missing says what isn't as asked.
func (w *walk) missing(replicas int32) string {
	cluster := w.resource()
	ready := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionReady)
	reconciling := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionReconciling)
	if ready == nil || ready.Status != "True" || ready.ObservedGeneration != cluster.Generation ||
		reconciling.Status != "False" {
		return fmt.Sprintf("%+v; %+v; operation %+v; members %+v",
			ready, reconciling, cluster.Status.Operation, w.nodes.members)
	}
	voters := w.voterState()
	if len(voters.healthy) != int(replicas) || len(w.nodes.members) != int(replicas) || cluster.Status.Operation != nil {
		return fmt.Sprintf("members %+v, of which healthy are %v, operation %+v",
			w.nodes.members, w.nodes.namesOf(voters.healthy), cluster.Status.Operation)
	}
	for ordinal := replicas; ordinal < v1.MaxReplicas; ordinal++ {
		// A volume that was never a member's may stay: somebody has scaled the StatefulSet.
		claim := &corev1.PersistentVolumeClaim{}
		if w.get(claim, resources.ClaimName(w.name, ordinal)) == nil && w.nodes.was[idOn(claim)] {
			return fmt.Sprintf("volume claim %s of a member that was removed is still there: %v", claim.Name, claim.Annotations)
		}
	}
	for ordinal := range replicas {
		claim := &corev1.PersistentVolumeClaim{}
		if err := w.get(claim, resources.ClaimName(w.name, ordinal)); err != nil ||
			isTied(cluster, claim) != goesWithCluster(cluster, claim) {
			return fmt.Sprintf("volume claim %s belongs to %v (%v)", claim.Name, claim.OwnerReferences, err)
		}
		pod := &corev1.Pod{}
		if err := w.get(pod, resources.PodName(w.name, ordinal)); err != nil ||
			podImage(pod) != cluster.Spec.Image.Reference {
			return fmt.Sprintf("%s runs %q (%v)", pod.Name, podImage(pod), err)
		}
	}
	return ""
}

// versions are those of all objects that the operator writes.
func (w *walk) versions() []string {
	cluster := w.resource()
	versions := []string{cluster.ResourceVersion}
	for _, object := range ownedObjects(cluster) {
		if w.get(object, object.GetName()) == nil {
			versions = append(versions, plan.Describe(object)+" "+object.GetResourceVersion())
		}
	}
	return versions
}

// take runs the whole walk. During the edits, one in faultsOneIn of the operator's calls fails. 0 disables
// faults.
func (w *walk) take(edits, faultsOneIn int) {
	w.run(20)
	w.faults.oneIn = faultsOneIn
	w.applyEdits(edits)
	w.faults.oneIn = 0
	replicas := walkSizes[w.random.IntN(len(walkSizes))]
	w.tracef("the last edit: %d members", replicas)
	w.makeFeasible(replicas)
	w.converge(replicas)
	before := w.versions()
	w.run(5)
	if after := w.versions(); !slices.Equal(before, after) {
		w.fail("passes over a cluster at rest write: %v became %v", before, after)
	}
}

// TestRandomEditsNeverHarmACluster repeats one of its walks with -first-walk SEED
// -walks 1.
func TestRandomEditsNeverHarmACluster(t *testing.T) {
	tier.Long(t)
	seeds := *walkSeeds
	var passes, kept, changes int
	for seed := *walkFirst; seed < *walkFirst+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			cluster := fixture.Cluster(3)
			cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled // the client in memory can't apply one
			if seed%4 > 1 {
				cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete
			}
			api := apiInMemory(t, cluster)
			w := newWalk(t, &environment{admin: api}, cluster, seed, inMemory(api))
			w.take(*walkSteps, []int{0, 15}[seed%2])
			passes, kept, changes = passes+w.passes, kept+w.kept, changes+len(w.nodes.done)
		})
	}
	t.Logf("EVIDENCE %d walks of %d edits: %d passes, %d of them with a quorum to lose, %d changes of the membership",
		seeds, *walkSteps, passes, kept, changes)
}

// TestRandomEditsNeverHarmAClusterOnAnAPIServer takes such walks where the schema
// refuses what can't work, objects have generations and the operator has the rights
// that the chart grants, and no others.
func TestRandomEditsNeverHarmAClusterOnAnAPIServer(t *testing.T) {
	tier.Long(t)
	e := ownAPIServer(t)
	operator, err := client.New(e.operatorConfig(operatorAccount), client.Options{Scheme: e.scheme})
	if err != nil {
		t.Fatal(err)
	}
	var passes, kept, changes int
	for seed := *walkFirst; seed < *walkFirst+*apiWalks; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			cluster := fixture.Cluster(3)
			cluster.UID, cluster.Namespace = "", e.namespace(t)
			if err := e.admin.Create(t.Context(), cluster); err != nil {
				t.Fatal(err)
			}
			w := newWalk(t, e, cluster, seed, func(w *walk) *Reconciler {
				return &Reconciler{
					Client:       operator,
					Live:         operator,
					Members:      w.nodes,
					Events:       &events.FakeRecorder{},
					DefaultImage: fixture.Image,
					signingKeys:  keySource{last: publishedKeys()},
				}
			})
			w.take(*walkSteps, 0)
			passes, kept, changes = passes+w.passes, kept+w.kept, changes+len(w.nodes.done)
		})
	}
	t.Logf("EVIDENCE %d walks of %d edits on an API server: %d passes, %d of them with a quorum to lose, %d changes of the membership",
		*apiWalks, *walkSteps, passes, kept, changes)
}
