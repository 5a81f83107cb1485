package plan

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// className is a StorageClass of the model: volumes are made of right alone, unless a
// surprise makes the other, too.
type className string

const (
	noClass    className = ""
	wrongClass className = "wrong"
	rightClass className = "right"
)

// correction is a state of a cluster of two members that no leader was seen of yet, as
// far as it matters for the class of its volumes.
type correction struct {
	// erases is set where the StatefulSet's claims go with it: an earlier operator has
	// made it, and whenDeleted was Delete.
	erases bool
	want   className
	// set is the class of the StatefulSet's template, noClass while there is none.
	set    className
	places [2]claimed
	// late is a deletion on its way, of the StatefulSet or of a claim: 1, 2 or 3. It is
	// void once its object has changed.
	late uint8
	// lost is set once a volume is gone that may have held something.
	lost bool
}

// claimed is what there is of an ordinal.
type claimed struct {
	claim         className
	bound, going  bool
	pod           podStage
	olderSet      bool // whose the pod is
	mayHoldWrites bool
}

type podStage uint8

const (
	stageAbsent podStage = iota
	stageUnscheduled
	stageScheduled
	stageReady
)

func (m correction) next() Step {
	cluster := fixture.Cluster(2)
	cluster.Spec.Storage.StorageClassName = ptr.To(string(m.want))
	o := &Observed{
		Cluster: cluster,
		Owned:   map[string]Object{},
		Pods:    map[string]*corev1.Pod{},
		Claims:  map[string]*corev1.PersistentVolumeClaim{},
	}
	size := corev1.VolumeResourceRequirements{Requests: amount("1Gi")}
	if m.set != noClass {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "cfg", UID: "set"}}
		set.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{
			{Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: ptr.To(string(m.set)), Resources: size}},
		}
		o.Owned[OwnedKey(set, "cfg")] = set
	}
	for i, at := range m.places {
		if at.claim != noClass {
			claim := &corev1.PersistentVolumeClaim{
				ObjectMeta: metav1.ObjectMeta{
					Name: names.claims[i], UID: types.UID(names.claims[i]), Labels: resources.Labels("cfg"),
				},
			}
			claim.Spec.StorageClassName, claim.Spec.Resources, claim.Status.Phase =
				ptr.To(string(at.claim)), size, corev1.ClaimPending
			if at.bound {
				claim.Spec.VolumeName, claim.Status.Phase = "volume", corev1.ClaimBound
			}
			if at.going {
				claim.DeletionTimestamp = &metav1.Time{}
			}
			o.Claims[claim.Name] = claim
		}
		if at.pod != stageAbsent {
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: names.pods[i]}}
			if at.pod >= stageScheduled {
				pod.Spec.NodeName = "node"
			}
			o.Pods[pod.Name] = pod
		}
	}
	step, why := correctStorageClass(o, identity{clusterID: fixture.ClusterID})
	if step == nil && why.Reason == "" && m.set == noClass {
		return ApplyObjects{}
	}
	return step
}

// target is what a deletion is of: 1 the StatefulSet, 2 and 3 a claim.
func (correction) target(step Step) uint8 {
	switch step := step.(type) {
	case DeleteStatefulSet:
		return 1
	case DeleteUnboundClaim:
		ordinal, _ := resources.ClaimOrdinal("cfg", step.Name)
		return 2 + uint8(ordinal)
	}
	return 0
}

func (m correction) take(step Step) correction {
	if target := m.target(step); target != 0 {
		return m.remove(target)
	}
	m.set = m.want
	return m
}

func (m correction) send(step Step) correction {
	m.late = m.target(step)
	return m
}

// remove deletes the StatefulSet or a claim. Pods go with their StatefulSet, sooner or
// later, and claims at once where they do: the worst that can be.
func (m correction) remove(target uint8) correction {
	m = m.touch(target)
	if target != 1 {
		return m.removeClaim(int(target) - 2)
	}
	m.set = noClass
	for i := range m.places {
		m.places[i].olderSet = m.places[i].pod != stageAbsent
		if m.erases {
			m = m.removeClaim(i)
		}
	}
	return m
}

func (m correction) removeClaim(i int) correction {
	at := &m.places[i]
	m.lost = m.lost || at.mayHoldWrites
	at.going = at.claim != noClass
	return m.touch(uint8(i) + 2)
}

// touch makes a deletion void that was meant for an object as it was.
func (m correction) touch(target uint8) correction {
	if m.late == target {
		m.late = 0
	}
	return m
}

func (m correction) reactions() []correction {
	var after []correction
	if m.late != 0 {
		after = append(after, m.touch(m.late))
	}
	for i := range m.places {
		next := m
		switch at := &next.places[i]; {
		case at.pod != stageAbsent && at.olderSet:
			at.pod, at.olderSet = stageAbsent, false
		case at.going && at.pod < stageScheduled: // Kubernetes protects the claims of other pods alone
			*at = claimed{pod: at.pod, olderSet: at.olderSet}
		case at.claim == rightClass && !at.bound && !at.going:
			at.bound = true
			next = next.touch(uint8(i) + 2)
		case m.set != noClass && at.claim == noClass:
			at.claim = m.set
		case m.set != noClass && at.pod == stageAbsent && !at.going:
			at.pod = stageUnscheduled
		case at.pod == stageUnscheduled && at.bound && !at.going:
			at.pod = stageScheduled
		case at.pod == stageScheduled:
			// Whoever serves is ready first, which the StatefulSet's status tells.
			at.pod, at.mayHoldWrites = stageReady, at.bound
			next = next.touch(1)
		default:
			continue
		}
		after = append(after, next)
	}
	return after
}

func (m correction) optionalEvents() []correction {
	other := m
	other.want = map[className]className{wrongClass: rightClass, rightClass: wrongClass}[m.want]
	after := []correction{other}
	if m.late != 0 {
		after = append(after, m.remove(m.late))
	}
	for i := range m.places {
		if at := m.places[i]; at.claim == wrongClass && !at.bound && !at.going {
			found := m // somebody makes a volume of that class after all
			found.places[i].bound = true
			after = append(after, found.touch(uint8(i)+2))
		}
		if m.places[i].pod >= stageScheduled && m.places[i].claim != noClass {
			forced := m // by somebody who takes the finalizer off a claim in use
			forced.places[i] = claimed{pod: m.places[i].pod, olderSet: m.places[i].olderSet}
			after = append(after, forced.touch(uint8(i)+2))
		}
		if m.places[i].pod != stageAbsent {
			gone := m
			gone.places[i].pod, gone.places[i].olderSet = stageAbsent, false
			after = append(after, gone.touch(1))
		}
	}
	return after
}

func (m correction) violation(step Step) string {
	if m.lost {
		return "has deleted a volume that may have held something"
	}
	if m.target(step) == 0 {
		return ""
	}
	for _, at := range m.places {
		if at.bound || at.pod >= stageScheduled {
			return "deletes while there is a volume or a pod on a node"
		}
	}
	if target := m.target(step); target > 1 && (m.places[target-2].claim == m.want || m.places[target-2].going) {
		return "deletes a claim that is as it should be, or on its way out"
	}
	return ""
}

// settled reports whether the class is the one asked for, unless something might be lost
// by that.
func (m correction) settled() bool {
	held, asAsked := false, m.set == m.want
	for _, at := range m.places {
		held = held || at.bound || at.pod >= stageScheduled
		asAsked = asAsked && at.claim == m.want && !at.going && at.pod != stageAbsent
	}
	return m.set != noClass && (held || asAsked)
}

func TestClassIsCorrectedFromEveryReachableStateAndNothingIsLost(t *testing.T) {
	for _, erases := range []bool{false, true} {
		t.Run(fmt.Sprintf("claims go with their StatefulSet: %v", erases), func(t *testing.T) {
			t.Logf("%d states",
				exploreVolumes(t, correction{erases: erases, want: wrongClass}, correction{erases: erases, want: rightClass}))
		})
	}
}
