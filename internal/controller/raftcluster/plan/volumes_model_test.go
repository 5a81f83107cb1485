package plan

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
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
	return Plan{identity: identity{podCount: int32(m.count)}}.expandNextClaim(o).Step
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
