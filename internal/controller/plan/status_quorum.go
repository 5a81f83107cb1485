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
	"github.com/conclave-dev/conclave/internal/controller/resources"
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

// domain is a node or zone with the voters in it.
type domain struct {
	kind   v1.SpreadDomain
	name   string
	voters []string
}

func (d domain) String() string {
	if d.kind == v1.SpreadZones {
		return "zone " + d.name
	}
	return "node " + d.name
}

// domains groups voters by node or zone, largest group first. It leaves out voters
// whose place is unknown.
func domains(o *Observed, kind v1.SpreadDomain, voters []string) []domain {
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
	var groups []domain
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		groups = append(groups, domain{kind, name, byName[name]})
	}
	slices.SortStableFunc(groups, func(a, b domain) int { return len(b.voters) - len(a.voters) })
	return groups
}

// voterNames returns the sorted names of all voters, or only of the healthy ones.
func (v view) voterNames(healthyOnly bool) []string {
	var names []string
	for _, voter := range v.voters() {
		if !healthyOnly || v.healthy[voter.MemberID] {
			names = append(names, voter.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// singlePointOfFailure returns a node or zone whose loss leaves no quorum, even if
// all other voters are healthy. A zone counts only if members could spread over three.
func singlePointOfFailure(o *Observed, v view) (domain, bool) {
	kinds := []v1.SpreadDomain{v1.SpreadNodes}
	if o.Zones.Count >= resources.ZonesMin || ptr.Deref(o.Cluster.Spec.Pod.SpreadAcross, "") == v1.SpreadZones {
		kinds = append(kinds, v1.SpreadZones)
	}
	voters := int32(len(v.voters()))
	for _, kind := range kinds {
		if groups := domains(o, kind, v.voterNames(false)); len(groups) > 0 && int32(len(groups[0].voters)) > voters-resources.Quorum(voters) {
			return groups[0], true
		}
	}
	return domain{}, false
}

// singlePointOfFailureStatus keeps the status field consistent with QuorumAtRisk in status.
func singlePointOfFailureStatus(o *Observed, plan Plan, status *v1.RaftClusterStatus) string {
	risk := meta.FindStatusCondition(status.Conditions, v1.ConditionQuorumAtRisk)
	if risk.Reason != v1.ReasonVotersShareNode && risk.Reason != v1.ReasonVotersShareZone {
		return ""
	}
	if place, ok := singlePointOfFailure(o, plan.view); ok {
		return place.String()
	}
	return o.Cluster.Status.SinglePointOfFailure // The condition was kept through a missed answer.
}

func quorumAtRisk(o *Observed, plan Plan) metav1.Condition {
	if plan.view.leader != nil {
		why := quorumVerdict(o, plan.view)
		return withStatus(v1.ConditionQuorumAtRisk, why, conditionStatus(why.Reason != v1.ReasonLossTolerated))
	}
	if available(o, plan).Status == metav1.ConditionFalse {
		return withStatus(v1.ConditionQuorumAtRisk, verdictf(v1.ReasonNoQuorum, "no leader has a quorum; see the Available condition"), metav1.ConditionTrue)
	}
	return withStatus(v1.ConditionQuorumAtRisk,
		verdictf(v1.ReasonVotersUnknown, "the operator can't reach a leader, so the voters' health is unknown"), metav1.ConditionUnknown)
}

func quorumVerdict(o *Observed, v view) verdict {
	voters, healthy := int32(len(v.voters())), v.countHealthyVoters("")
	health := fmt.Sprintf("%d of %d voters are healthy", healthy, voters)
	if away := v.unhealthyVoters(); len(away) > 0 {
		health += " (unhealthy: " + strings.Join(away, ", ") + ")"
	}
	quorum := resources.Quorum(voters)
	spare := int(healthy - quorum)
	switch {
	case voters == 1:
		return verdictf(v1.ReasonSingleVoter, "the cluster has one voter and tolerates no failure. Set spec.replicas to 3 or more for fault tolerance")
	case spare < 0:
		return verdictf(v1.ReasonOneLossStopsWrites, "%s; writes need %d", health, quorum)
	case spare == 0:
		return verdictf(v1.ReasonOneLossStopsWrites, "%s; one more failure stops writes. See the MembersReady condition", health)
	}
	if place, ok := singlePointOfFailure(o, v); ok {
		reason := v1.ReasonVotersShareNode
		if place.kind == v1.SpreadZones {
			reason = v1.ReasonVotersShareZone
		}
		return verdictf(reason, "%s, but %s holds %s, so losing it stops writes. %s", health, place, strings.Join(place.voters, ", "), spreadingRemedy(o, v, place))
	}
	nodes := domains(o, v1.SpreadNodes, v.voterNames(true))
	switch losses := tolerableLosses(nodes, spare); {
	case losses == 0:
		return verdictf(v1.ReasonOneLossStopsWrites, "%s; losing %s stops writes. See the MembersReady condition", health, nodes[0])
	case losses < spare:
		return verdictf(v1.ReasonLossTolerated, "%s; the cluster can lose %d more, because voters share %s%s", health, losses, nodes[0], zoneCaveat(o, v, spare))
	}
	return verdictf(v1.ReasonLossTolerated, "%s; the cluster can lose %d more%s", health, spare, zoneCaveat(o, v, spare))
}

// tolerableLosses counts the nodes that may fail, the fullest first. For example,
// five voters placed 2+2+1 have two to spare, but only one node.
func tolerableLosses(nodes []domain, spare int) (losses int) {
	for _, node := range nodes {
		if len(node.voters) > spare {
			return losses
		}
		losses, spare = losses+1, spare-len(node.voters)
	}
	return losses + spare
}

// zoneCaveat returns a suffix for a message about tolerated node failures. It warns if a zone's
// failure isn't tolerated, or couldn't be checked.
func zoneCaveat(o *Observed, v view, spare int) string {
	switch zones := domains(o, v1.SpreadZones, v.voterNames(true)); {
	case len(zones) > 0 && len(zones[0].voters) > spare:
		return ", but not all of " + zones[0].String()
	case len(zones) == 0 && o.Zones.Unknown:
		return "; zones are unchecked because the operator can't list nodes"
	}
	return ""
}

func spreadingRemedy(o *Observed, v view, place domain) string {
	const pinned = " If a pod then stays Pending because its volume can't move, delete its claim and the pod to replace that member"
	switch required := ptr.Deref(o.Cluster.Spec.Pod.SpreadAcross, ""); {
	case required == place.kind || required == v1.SpreadZones:
		followers := slices.DeleteFunc(slices.Clone(place.voters), func(name string) bool { return name == v.leader.Name })
		return fmt.Sprintf("Once MembersUpdated is True, delete pod %s to move it.", followers[len(followers)-1]) + pinned
	case place.kind == v1.SpreadZones:
		return "Set spec.pod.spreadAcross to Zones, which restarts the pods one by one." + pinned
	}
	return fmt.Sprintf("With at least %d nodes, set spec.pod.spreadAcross to Nodes, which restarts the pods one by one.", o.Cluster.Spec.Replicas) + pinned
}
