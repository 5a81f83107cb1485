package plan

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// retention is a state of the volume claims of two members, as far as it matters for what
// they are deleted with. RaftClusters of the same name follow each other, numbered from 1.
type retention struct {
	cluster uint8
	// erases is set while whenDeleted is Delete, made once the cluster has its objects.
	erases, made bool
	claims       [2]retained
	// late is a request on its way to a claim, from an operator that was paused: it is
	// void once its claim has changed.
	late struct {
		to      Ownership
		of      uint8
		ordinal uint8
	}
	// lost is set once data is gone that was to stay.
	lost bool
}

// retained is a claim: the RaftClusters that it is announced for and tied to, 0 for none.
type retained struct {
	there           bool
	announced, tied uint8
	// earlierSet is set while it belongs to a StatefulSet that an earlier operator made.
	earlierSet bool
	// kept is set while nobody has asked for its end: its RaftCluster was deleted once the
	// operator had seen to it that the claim stays.
	kept bool
}

func clusterUID(number uint8) types.UID { return types.UID(fmt.Sprint("cluster-", number)) }

func (m retention) observe() *Observed {
	o := &Observed{
		Cluster: fixture.Cluster(2),
		Owned:   map[string]Object{},
		Claims:  map[string]*corev1.PersistentVolumeClaim{},
	}
	o.Cluster.UID = clusterUID(m.cluster)
	if m.erases {
		o.Cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete
	}
	if m.made {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "cfg",
			OwnerReferences: []metav1.OwnerReference{
				*metav1.NewControllerRef(o.Cluster, v1.GroupVersion.WithKind(v1.KindRaftCluster)),
			}}}
		o.Owned[OwnedKey(set, "cfg")] = set
	}
	for i, at := range m.claims {
		if !at.there {
			continue
		}
		claim := &corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{
				Name:        names.claims[i],
				UID:         types.UID(names.claims[i]),
				Labels:      resources.Labels("cfg"),
				Annotations: map[string]string{v1.AnnotationClusterID: fixture.ClusterID},
			},
		}
		if at.announced != 0 {
			claim.Annotations[v1.AnnotationGoesWith] = string(clusterUID(at.announced))
		}
		if at.tied != 0 {
			claim.OwnerReferences = append(claim.OwnerReferences, owner(clusterUID(at.tied)))
		}
		if at.earlierSet {
			claim.OwnerReferences = append(claim.OwnerReferences, metav1.OwnerReference{
				APIVersion: "apps/v1", Kind: "StatefulSet", Name: "cfg", UID: "set",
			})
		}
		o.Claims[claim.Name] = claim
	}
	return o
}

func (m retention) next() Step {
	o := m.observe()
	if step, _ := removeWrongClaimOwner(o); step != nil {
		return step
	}
	if !m.made {
		if checkExistingClaims(o) != nil {
			return nil
		}
		return ApplyObjects{}
	}
	return Plan{}.ownNextClaim(o).Step
}

func (m retention) take(step Step) retention {
	if own, ok := step.(OwnClaim); ok {
		ordinal, _ := resources.ClaimOrdinal("cfg", own.Name)
		return m.own(uint8(ordinal), m.cluster, own.To)
	}
	m.made = true
	for i := range m.claims {
		m.claims[i].there = true
	}
	return m
}

// own models WithOwnership for the given RaftCluster.
func (m retention) own(ordinal, cluster uint8, to Ownership) retention {
	at := &m.claims[ordinal]
	at.announced, at.tied = 0, 0
	if to != ClaimFree {
		at.announced = cluster
	}
	if to == ClaimTied {
		at.tied = cluster
	}
	return m.touch(ordinal)
}

func (m retention) send(step Step) retention {
	if own, ok := step.(OwnClaim); ok {
		ordinal, _ := resources.ClaimOrdinal("cfg", own.Name)
		m.late.to, m.late.of, m.late.ordinal = own.To, m.cluster, uint8(ordinal)
	}
	return m
}

func (m retention) touch(ordinal uint8) retention {
	if m.late.ordinal == ordinal {
		m.late.to, m.late.of, m.late.ordinal = "", 0, 0
	}
	return m
}

// reactions are those of the garbage collector and the StatefulSet's controller.
func (m retention) reactions() []retention {
	var after []retention
	if m.late.to != "" {
		after = append(after, m.touch(m.late.ordinal))
	}
	for i, at := range m.claims {
		next := m.touch(uint8(i))
		switch {
		case at.tied != 0 && at.tied != m.cluster && !at.earlierSet, at.earlierSet && !m.made && at.tied != m.cluster:
			next.lost = m.lost || at.kept || m.made
			next.claims[i] = retained{there: m.made}
		case at.earlierSet: // its policy is Retain by now, or it is gone and the claim has another owner
			next.claims[i].earlierSet = false
		default:
			continue
		}
		after = append(after, next)
	}
	return after
}

func (m retention) optionalEvents() []retention {
	other := m
	other.erases = !m.erases
	after := []retention{other}
	if m.late.to != "" {
		after = append(after, m.own(m.late.ordinal, m.late.of, m.late.to))
	}
	if m.cluster < 3 {
		deleted := m // and applied anew
		deleted.cluster, deleted.made = m.cluster+1, false
		for i, at := range m.claims {
			seenTo := m.made && m.next() == nil && !at.earlierSet
			deleted.claims[i].kept = !m.erases && (seenTo || (!m.made && at.kept))
		}
		after = append(after, deleted)
	}
	return after
}

func (m retention) violation(step Step) string {
	own, ok := step.(OwnClaim)
	switch {
	case m.lost:
		return "lets data go that was to stay"
	case ok && own.To != ClaimFree && !m.erases:
		return "ties a claim that is to stay"
	}
	return ""
}

// settled reports whether the claims are as the spec asks, or some are gone and people have
// to say what is to become of the others.
func (m retention) settled() bool {
	if !m.made {
		return m.claims[0].there != m.claims[1].there
	}
	for _, at := range m.claims {
		if m.erases != (at.tied == m.cluster) || (!m.erases && at.announced != 0) {
			return false
		}
	}
	return true
}

func TestRetentionIsFollowedFromEveryReachableStateAndNothingIsLostThatWasToStay(t *testing.T) {
	fresh := retention{cluster: 1}
	earlier := retention{
		cluster: 1,
		made:    true,
		erases:  true,
		claims:  [2]retained{{there: true, earlierSet: true}, {there: true, earlierSet: true}},
	}
	t.Logf("%d states", exploreVolumes(t, fresh, earlier))
}
