package plan

import (
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/conclave-dev/conclave/internal/controller/fixture"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// This file checks the planning of the volumes in all states of two small models: one
// of volumes that grow, one of claims whose StorageClass is corrected. They stand
// beside the model of the membership, since neither knows of the other: volumes grow
// in passes with nothing else to do, and classes change before there is a member.

// volumeState is a state of one of the models; it is comparable.
type volumeState[M any] interface {
	comparable
	// next is the operator's step, nil while it waits.
	next() Step
	// take carries a step out.
	take(Step) M
	// send delays a step, which may arrive later as an optional event.
	send(Step) M
	// reactions must eventually happen, and optionalEvents may. violation names a broken safety rule.
	reactions() []M
	optionalEvents() []M
	violation(Step) string
	settled() bool
}

// exploreVolumes finds all states that can be reached, fails the test on the first that is
// wrong, and follows a fair world from each of them to its end.
func exploreVolumes[M volumeState[M]](t *testing.T, first ...M) int {
	t.Helper()
	from, queue := map[M]M{}, []M{}
	reach := func(before M, after ...M) {
		for _, m := range after {
			if _, known := from[m]; !known {
				from[m] = before
				queue = append(queue, m)
			}
		}
	}
	story := func(m M) string {
		var lines string
		for range 40 {
			lines = fmt.Sprintf("%+v -> %+v\n", m, m.next()) + lines
			if from[m] == m {
				break
			}
			m = from[m]
		}
		return lines
	}
	for _, m := range first {
		reach(m, m)
	}
	for len(queue) > 0 {
		m := queue[0]
		queue = queue[1:]
		step := m.next()
		if wrong := m.violation(step); wrong != "" {
			t.Fatalf("the operator %s:\n%s", wrong, story(m))
		}
		if step != nil {
			reach(m, m.take(step), m.send(step))
		}
		reach(m, m.reactions()...)
		reach(m, m.optionalEvents()...)
	}
	for start := range from {
		m := start
		for moves := 0; ; moves++ {
			if moves > 100 {
				t.Fatalf("the operator goes round in circles from\n%s", story(start))
			}
			if after := m.reactions(); len(after) > 0 {
				m = after[0]
			} else if step := m.next(); step != nil {
				m = m.take(step)
			} else if !m.settled() {
				t.Fatalf("it ends with %+v from\n%s", m, story(start))
			} else {
				break
			}
		}
	}
	return len(from)
}

// growth is a state of volumes that grow. Sizes are in GiB.
type growth struct {
	count, largest, want uint8
	// allowed reports whether the API server lets claims grow.
	allowed bool
	claims  [3]growing
	// late is a patch on its way, void once its claim has changed.
	late struct{ ordinal, size uint8 }
}

// growing is a claim: what it asks for, what its volume has, whether only its node's
// part is left, and the size that was refused lately.
type growing struct {
	asked, has uint8
	onNode     bool
	refused    uint8
}

func (m growth) quantity(gib uint8) resource.Quantity {
	return *resource.NewQuantity(int64(gib)<<30, resource.BinarySI)
}

func (m growth) next() Step {
	cluster := fixture.Cluster(int32(m.count))
	cluster.Spec.Storage.Size = m.quantity(m.want)
	o := &Observed{
		Cluster:           cluster,
		Claims:            map[string]*corev1.PersistentVolumeClaim{},
		RefusedExpansions: map[types.UID]RefusedExpansion{},
	}
	for i, at := range m.claims[:m.count] {
		claim := &corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{
				Name: names.claims[i], UID: types.UID(names.claims[i]), Labels: resources.Labels("cfg"),
			},
		}
		claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: m.quantity(at.asked)}
		claim.Status.Phase, claim.Status.Capacity =
			corev1.ClaimBound, corev1.ResourceList{corev1.ResourceStorage: m.quantity(at.has)}
		if at.onNode {
			fixture.AwaitNodeResize(claim)
		}
		if at.refused != 0 {
			size := m.quantity(at.refused)
			o.RefusedExpansions[claim.UID] = RefusedExpansion{Size: size.String()}
		}
		o.Claims[claim.Name] = claim
	}
	return Plan{identity: identity{members: int32(m.count)}}.expand(o).Step
}

func (growth) of(step Step) (ordinal, size uint8) {
	expand := step.(ExpandClaim)
	i, _ := resources.ClaimOrdinal("cfg", expand.Name)
	asked := resource.MustParse(expand.Size)
	return uint8(i), uint8(asked.Value() >> 30)
}

func (m growth) take(step Step) growth {
	ordinal, size := m.of(step)
	if !m.allowed {
		m.claims[ordinal].refused = size
		return m
	}
	m.claims[ordinal].asked, m.claims[ordinal].refused = size, 0
	return m.changed(ordinal)
}

// changed makes a patch void that was meant for the claim as it was.
func (m growth) changed(ordinal uint8) growth {
	if m.late.ordinal == ordinal {
		m.late.ordinal, m.late.size = 0, 0
	}
	return m
}

func (m growth) send(step Step) growth {
	m.late.ordinal, m.late.size = m.of(step)
	return m
}

func (m growth) reactions() []growth {
	var after []growth
	if m.late.size != 0 {
		dropped := m
		after = append(after, dropped.changed(m.late.ordinal))
	}
	for i := range m.claims[:m.count] {
		next := m
		switch at := &next.claims[i]; {
		case at.onNode:
			at.has, at.onNode = at.asked, false
		case at.has < at.asked:
			at.onNode = true
		case at.refused != 0 && m.allowed:
			at.refused = 0 // the time is over in which it isn't asked again
		default:
			continue
		}
		after = append(after, next.changed(uint8(i)))
	}
	return after
}

func (m growth) optionalEvents() []growth {
	var after []growth
	if m.want < m.largest {
		larger := m
		larger.want++
		after = append(after, larger)
	}
	other := m
	other.allowed = !m.allowed
	after = append(after, other)
	if m.late.size != 0 && m.allowed {
		arrived := m
		arrived.claims[m.late.ordinal].asked = m.late.size
		after = append(after, arrived.changed(m.late.ordinal))
	}
	for i := range m.claims[:m.count] {
		lost := m // and made anew from the template
		lost.claims[i] = growing{asked: 1, has: 1}
		after = append(after, lost.changed(uint8(i)))
		if m.claims[i].refused != 0 {
			requeueAfter := m
			requeueAfter.claims[i].refused = 0
			after = append(after, requeueAfter)
		}
	}
	return after
}

func (m growth) violation(step Step) string {
	if step == nil {
		return ""
	}
	ordinal, size := m.of(step)
	switch at := m.claims[ordinal]; {
	case size <= at.asked:
		return fmt.Sprintf("asks for %d Gi where %d are asked for", size, at.asked)
	case size != m.want:
		return fmt.Sprintf("asks for %d Gi where the spec says %d", size, m.want)
	case at.refused == size:
		return "asks again at once for what was refused"
	}
	if slices.ContainsFunc(m.claims[:m.count], func(at growing) bool { return at.has < at.asked && !at.onNode }) {
		return "lets a second volume grow"
	}
	return ""
}

func (m growth) settled() bool {
	return !slices.ContainsFunc(m.claims[:m.count], func(at growing) bool {
		return at.has != m.want && (m.allowed || at.has != at.asked || at.refused != m.want)
	})
}

func TestVolumesGrowFromEveryReachableStateAndNoStepIsWrong(t *testing.T) {
	for _, bounds := range []growth{{count: 2, largest: 3}, {count: 3, largest: 2}} {
		t.Run(fmt.Sprintf("%d volumes of up to %d Gi", bounds.count, bounds.largest), func(t *testing.T) {
			first := bounds
			first.want, first.allowed = 1, true
			for i := range first.claims[:first.count] {
				first.claims[i] = growing{asked: 1, has: 1}
			}
			t.Logf("%d states", exploreVolumes(t, first))
		})
	}
}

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
	step, why := correctClass(o, identity{clusterID: fixture.ClusterID})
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
