package plan

import (
	"fmt"
	"testing"

	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestReadyNamesTeamsThatTheNetworkPolicyBlocks(t *testing.T) {
	w, _ := ruleHoldWorld(t, false)
	who := []string{
		"serviceaccounts:pay", "serviceaccount:web/a", "configsets:ops", "serviceaccounts:" + w.Cluster.Namespace,
	}
	w.Cluster.Spec.Access.Rules = &[]v1.AccessRule{{Who: who, May: []string{"read"}, Keys: []string{""}}}
	w.sync(SyncResult{})
	w.run()
	w.Reports["cfg-0"].Status.HoldsReaders = false
	policy := &w.Cluster.Spec.NetworkPolicy
	const byName = "{namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: %s}]}}"
	const both, none = "ServiceAccounts of pay, web, whose", "match the spec"
	for peers, want := range map[string]string{
		"":                              both,
		"{podSelector: {}}":             both,
		"{ipBlock: {cidr: 10.0.0.0/8}}": none,
		"{namespaceSelector: {}}":       none,
		"{namespaceSelector: {matchLabels: {team: a}}}": none,
		fmt.Sprintf(byName, "In, values: [pay, web]"):   none,
		fmt.Sprintf(byName, "In, values: [pay]"):        "ServiceAccounts of web, whose",
		fmt.Sprintf(byName, "NotIn, values: [pay]"):     "ServiceAccounts of pay, whose",
	} {
		t.Log(peers)
		policy.ClientFrom = nil
		if err := yaml.UnmarshalStrict([]byte("["+peers+"]"), &policy.ClientFrom); err != nil {
			t.Fatal(err)
		}
		w.run()
		w.expectMessage(v1.ConditionReady, want)
	}
	*policy = v1.NetworkPolicySpec{Mode: v1.NetworkPolicyDisabled}
	w.run()
	w.expectMessage(v1.ConditionReady, none)
}
