package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// Zones describes the zones of the Kubernetes cluster.
type Zones struct {
	// OfNode maps every node's name to its zone, or to "".
	OfNode map[string]string
	// Count is the number of different zones.
	Count int
	// Unknown is set if the operator can't list the nodes.
	Unknown bool
}

// failureDomain is a node or zone with the voters in it.
type failureDomain struct {
	kind   v1.SpreadDomain
	name   string
	voters []string
}

func (d failureDomain) String() string {
	if d.kind == v1.SpreadZones {
		return "zone " + d.name
	}
	return "node " + d.name
}

// domains groups voters by node or zone, largest group first. It leaves out voters
// whose node or zone is unknown.
func domains(o *Observed, kind v1.SpreadDomain, voters []string) []failureDomain {
	byName := map[string][]string{}
	for _, voter := range voters {
		pod := o.Pods[voter]
		if pod == nil {
			continue
		}
		name := pod.Spec.NodeName
		if kind == v1.SpreadZones { // Newer API servers copy the node's label to the pod.
			name = cmp.Or(o.Zones.OfNode[name], pod.Labels[corev1.LabelTopologyZone])
		}
		if name != "" {
			byName[name] = append(byName[name], voter)
		}
	}
	var groups []failureDomain
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		groups = append(groups, failureDomain{kind: kind, name: name, voters: byName[name]})
	}
	slices.SortStableFunc(groups, func(a, b failureDomain) int { return len(b.voters) - len(a.voters) })
	return groups
}

// healthyVoters returns the voters that count towards a quorum.
func (v raftView) healthyVoters() []admin.Member {
	return slices.DeleteFunc(v.voters(), func(voter admin.Member) bool { return !v.healthy[voter.MemberID] })
}

// distinctNames returns the members' sorted names, each once.
func distinctNames(members []admin.Member) []string {
	var names []string
	for _, member := range members {
		names = append(names, member.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// singlePointOfFailure returns a node or zone whose loss leaves no quorum, even if all other voters are healthy. With
// fewer than three zones, some zone always holds too many voters. So it checks zones only if there are three, or if the
// spec requires spreading across them.
func singlePointOfFailure(o *Observed, view raftView) (failureDomain, bool) {
	kinds := []v1.SpreadDomain{v1.SpreadNodes}
	if o.Zones.Count >= resources.ZonesMin || ptr.Deref(o.Cluster.Spec.Pod.SpreadAcross, "") == v1.SpreadZones {
		kinds = append(kinds, v1.SpreadZones)
	}
	spareVoters := len(view.voters()) - int(view.quorum())
	for _, kind := range kinds {
		groups := domains(o, kind, distinctNames(view.voters()))
		if len(groups) > 0 && len(groups[0].voters) > spareVoters {
			return groups[0], true
		}
	}
	return failureDomain{}, false
}

// singlePointOfFailureStatus returns status.singlePointOfFailure, consistent with QuorumAtRisk in status.
func singlePointOfFailureStatus(o *Observed, plan Plan, status *v1.RaftClusterStatus) string {
	risk := meta.FindStatusCondition(status.Conditions, v1.ConditionQuorumAtRisk)
	if risk.Reason != v1.ReasonVotersShareNode && risk.Reason != v1.ReasonVotersShareZone {
		return ""
	}
	if domain, ok := singlePointOfFailure(o, plan.view); ok {
		return domain.String()
	}
	return o.Cluster.Status.SinglePointOfFailure // The leader missed a poll, and the condition is unchanged.
}

// quorumAtRisk derives [v1.ConditionQuorumAtRisk], which is False only if writes survive one more failure.
func quorumAtRisk(o *Observed, plan Plan) metav1.Condition {
	if plan.view.leader != nil {
		why := explainQuorum(o, plan.view)
		return withStatus(v1.ConditionQuorumAtRisk, why, conditionStatus(why.Reason != v1.ReasonLossTolerated))
	}
	if available(o, plan).Status == metav1.ConditionFalse {
		return withStatus(v1.ConditionQuorumAtRisk,
			explainf(v1.ReasonNoQuorum, "no leader has a quorum; see the Available condition"), metav1.ConditionTrue)
	}
	return withStatus(v1.ConditionQuorumAtRisk,
		explainf(v1.ReasonVotersUnknown, "the operator can't reach a leader, so the voters' health is unknown"),
		metav1.ConditionUnknown)
}

// explainQuorum returns the reason and message of QuorumAtRisk for a cluster with a leader.
func explainQuorum(o *Observed, view raftView) explanation {
	voters := int32(len(view.voters()))
	healthy := view.countHealthyVotersExcept("")
	health := fmt.Sprintf("%d of %d voters are healthy", healthy, voters)
	if unhealthy := view.unhealthyVoters(); len(unhealthy) > 0 {
		health += " (unhealthy: " + strings.Join(unhealthy, ", ") + ")"
	}
	quorum := resources.Quorum(voters)
	// spare is the number of healthy voters that may still fail.
	spare := int(healthy - quorum)
	switch {
	case voters == 1:
		return explainf(v1.ReasonSingleVoter, "the cluster has one voter and tolerates no failure. Set spec.replicas to 3 or more for fault tolerance")
	case spare < 0:
		return explainf(v1.ReasonOneLossStopsWrites, "%s; writes need %d", health, quorum)
	case spare == 0:
		return explainf(v1.ReasonOneLossStopsWrites, "%s; one more failure stops writes. See the MembersReady condition",
			health)
	}
	if domain, ok := singlePointOfFailure(o, view); ok {
		reason := v1.ReasonVotersShareNode
		if domain.kind == v1.SpreadZones {
			reason = v1.ReasonVotersShareZone
		}
		return explainf(reason, "%s, but %s holds %s, so losing it stops writes. %s",
			health, domain, strings.Join(domain.voters, ", "), spreadingRemedy(o, view, domain))
	}
	// No single node holds too many of all voters. But some voters may be unhealthy, so count again with the
	// healthy ones.
	nodes := domains(o, v1.SpreadNodes, distinctNames(view.healthyVoters()))
	switch losses := tolerableLosses(nodes, spare); {
	case losses == 0:
		return explainf(v1.ReasonOneLossStopsWrites, "%s; losing %s stops writes. See the MembersReady condition",
			health, nodes[0])
	case losses < spare:
		return explainf(v1.ReasonLossTolerated, "%s; the cluster can lose %d more, because voters share %s%s",
			health, losses, nodes[0], zoneCaveat(o, view, spare))
	}
	return explainf(v1.ReasonLossTolerated, "%s; the cluster can lose %d more%s",
		health, spare, zoneCaveat(o, view, spare))
}

// tolerableLosses counts the nodes that may fail, the fullest first. For example,
// five voters placed 2+2+1 have two to spare, but only one node.
func tolerableLosses(nodes []failureDomain, spare int) (losses int) {
	for _, node := range nodes {
		if len(node.voters) > spare {
			return losses
		}
		losses++
		spare -= len(node.voters)
	}
	return losses + spare
}

// zoneCaveat returns a suffix for a message about tolerated node failures. It warns if a zone's
// failure isn't tolerated, or couldn't be checked.
func zoneCaveat(o *Observed, view raftView, spare int) string {
	switch zones := domains(o, v1.SpreadZones, distinctNames(view.healthyVoters())); {
	case len(zones) > 0 && len(zones[0].voters) > spare:
		return ", but not all of " + zones[0].String()
	case len(zones) == 0 && o.Zones.Unknown:
		return "; zones are unchecked because the operator can't list nodes"
	}
	return ""
}

// spreadingRemedy advises how to move voters out of a node or zone that has too many.
func spreadingRemedy(o *Observed, view raftView, domain failureDomain) string {
	const pinned = " If a pod then stays Pending because its volume can't move, delete its claim and the pod to replace that member"
	switch required := ptr.Deref(o.Cluster.Spec.Pod.SpreadAcross, ""); {
	// The spec already requires enough spreading, but the scheduler applies that only to new pods.
	case required == domain.kind || required == v1.SpreadZones:
		followers := slices.DeleteFunc(slices.Clone(domain.voters), func(name string) bool {
			return name == view.leader.Name
		})
		return fmt.Sprintf("Once MembersUpdated is True, delete pod %s to move it.", followers[len(followers)-1]) + pinned
	case domain.kind == v1.SpreadZones:
		return "Set spec.pod.spreadAcross to Zones, which restarts the pods one by one." + pinned
	}
	return fmt.Sprintf("With at least %d nodes, set spec.pod.spreadAcross to Nodes, which restarts the pods one by one.",
		o.Cluster.Spec.Replicas) + pinned
}
