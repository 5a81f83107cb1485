package raftcluster

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// parseNodes builds nodes from a text such as "a:member b:down a". Each word is a node's zone and its states. It
// also returns the pods of the members.
func parseNodes(text string) ([]corev1.Node, map[string]*corev1.Pod) {
	var nodes []corev1.Node
	members := map[string]*corev1.Pod{}
	for i, word := range strings.Fields(text) {
		zone, states, _ := strings.Cut(word, ":")
		var node corev1.Node
		node.Name = fmt.Sprint("node", i)
		node.Labels = map[string]string{corev1.LabelHostname: node.Name, corev1.LabelTopologyZone: zone}
		switch states {
		case "member":
			members[node.Name] = &corev1.Pod{Spec: corev1.PodSpec{NodeName: node.Name}}
		case "down":
			node.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoSchedule}}
		case "tainted":
			node.Spec.Taints = []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}}
		case "avoided":
			node.Spec.Taints = []corev1.Taint{{Key: "spot", Effect: corev1.TaintEffectPreferNoSchedule}}
		case "cordoned":
			node.Spec.Unschedulable = true
		case "unlabeled":
			delete(node.Labels, corev1.LabelTopologyZone)
		}
		nodes = append(nodes, node)
	}
	return nodes, members
}

func TestPlacementCountsNodesForNewMembers(t *testing.T) {
	const (
		nodes     = "spreadAcross: Nodes"
		zones     = "spreadAcross: Zones"
		survivors = "a:member b:member c:down "
		required  = "requiredDuringSchedulingIgnoredDuringExecution"
		inZoneC   = "{matchExpressions: [{key: topology.kubernetes.io/zone, operator: In, values: [c]}]}"
		notNode3  = "{matchFields: [{key: metadata.name, operator: NotIn, values: [node3]}]}"
		// plenty is where the test stops counting.
		plenty = 5
	)
	nodeAffinity := func(term string) string {
		return nodes + ", affinity: {nodeAffinity: {" + required + ": {nodeSelectorTerms: [" + term + "]}}}"
	}
	antiAffinity := func(labels string) string {
		return "affinity: {podAntiAffinity: {" + required +
			": [{topologyKey: topology.kubernetes.io/zone, labelSelector: {matchLabels: {" + labels + "}}}]}}"
	}
	for _, test := range []struct {
		pod, nodes string
		want       int
	}{
		{"", survivors, plenty},
		{"", "a:cordoned b:down c:tainted", 0},
		{"tolerations: [{operator: Exists}]", "a:cordoned b:down", 0},
		{nodes, survivors, 0},
		{nodes, survivors + "a", 1},
		{nodes, survivors + "a:avoided b", 2},
		{nodes, survivors + "a:cordoned a:tainted", 0},
		{nodes + ", tolerations: [{key: gpu, operator: Exists}]", survivors + "a:tainted", 1},
		{nodes + ", nodeSelector: {topology.kubernetes.io/zone: c}", survivors + "a c", 1},
		{nodeAffinity(inZoneC), survivors + "a c", 1},
		{nodeAffinity(notNode3), survivors + "a c", 1},
		{zones, survivors + "a b", 0},
		{zones, "a:member b:member a b", 0},
		{zones, survivors + "d:unlabeled", 0},
		{zones, survivors + "c", 1},
		{zones, survivors + "d", 1},
		{zones, "a:member a:member b:member c:member c:down a", 0},
		{zones, "a:member a:member b:member c:member c:down b", 1},
		{antiAffinity("conclave.dev/cluster: cfg"), survivors + "a b", 0},
		{antiAffinity("app: other"), survivors, plenty},
	} {
		cluster := fixture.Cluster(3)
		noError(t, yaml.UnmarshalStrict([]byte("{"+test.pod+"}"), &cluster.Spec.Pod))
		template := resources.StatefulSet(resources.Input{Cluster: cluster}).Spec.Template
		all, members := parseNodes(test.nodes)
		p := newPlacement(&corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}, members, all)
		got := 0
		for got < plenty && p.reserve() {
			got++
		}
		if got != test.want {
			t.Errorf("pod {%s} on %q: %d new members fit, want %d", test.pod, test.nodes, got, test.want)
		}
	}
}

func memoryOf(quantity string) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(quantity)}
}

func TestPlacementCountsExcludedNodes(t *testing.T) {
	for _, test := range []struct {
		// The running members request 1Gi each, and the pending pod asks for request.
		pod, nodes, memory, request string
		want                        int
	}{
		{"", "a:member b:member c:down c", "8Gi", "1Gi", 0},
		{"spreadAcross: Nodes", "a:member b:member c:down c", "8Gi", "1Gi", 2},
		{"spreadAcross: Nodes", "a:member b:member c:down c", "2Gi", "1Gi", 2},
		{"spreadAcross: Nodes", "a:member b:member c:down c", "1536Mi", "1Gi", 0},
		{"spreadAcross: Nodes", "a:member b:member c:down c", "5Gi", "3Gi", 2},
		{"spreadAcross: Zones", "a:member b:member c:down c a a:tainted", "8Gi", "1Gi", 3},
		{"spreadAcross: Zones", "a:member b:member c:down c a a:tainted", "1536Mi", "1Gi", 1},
	} {
		cluster := fixture.Cluster(3)
		noError(t, yaml.UnmarshalStrict([]byte("{"+test.pod+"}"), &cluster.Spec.Pod))
		template := resources.StatefulSet(resources.Input{Cluster: cluster}).Spec.Template
		template.Spec.Containers[0].Resources.Requests = memoryOf(test.request)
		nodes, members := parseNodes(test.nodes)
		for _, member := range members {
			member.Spec.Containers = []corev1.Container{{Resources: corev1.ResourceRequirements{Requests: memoryOf("1Gi")}}}
		}
		for i := range nodes {
			nodes[i].Status.Allocatable = memoryOf(test.memory)
			nodes[i] = trimNode(&nodes[i])
		}
		p := newPlacement(&corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}, members, nodes)
		if got := p.countExcludedNodes(); got != test.want {
			t.Errorf("pod {%s} on %q with %s each: %d nodes are excluded, want %d", test.pod, test.nodes, test.memory, got, test.want)
		}
	}
}

func TestBelongsToDeletedNode(t *testing.T) {
	const driverLabel = "topology.topolvm.io/node"
	nodes, _ := parseNodes("a b:down")
	nodes[0].Labels[driverLabel] = nodes[0].Name
	for _, test := range []struct {
		key    string
		values []string
		want   bool
	}{
		{corev1.LabelHostname, []string{"gone"}, true},
		{corev1.LabelHostname, []string{"node1"}, false},
		{corev1.LabelHostname, []string{"gone", "also-gone"}, false},
		{driverLabel, []string{"gone"}, true},
		{driverLabel, []string{"node1"}, false}, // The Node exists, and its driver hasn't labeled it yet.
		{corev1.LabelTopologyZone, []string{"gone"}, false},
	} {
		volume := volumeInRack("")
		requirement := &volume.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0]
		requirement.Key = test.key
		requirement.Values = test.values
		if got := belongsToDeletedNode(volume, nodes); got != test.want {
			t.Errorf("belongsToDeletedNode(%s in %v) = %t, want %t", test.key, test.values, got, test.want)
		}
	}
}
