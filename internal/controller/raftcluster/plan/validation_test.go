package plan

import (
	"testing"

	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// An outdated or edited CRD lets these values through.
func TestDangerousSpecChangesNothing(t *testing.T) {
	const badSelector = "{matchExpressions: [{key: a, operator: Like}]}"
	for spec, field := range map[string]string{
		"replicas: 2":                                           "spec.replicas",
		"reconcilePolicy: pause":                                "spec.reconcilePolicy",
		"tls: {mode: ''}":                                       "spec.tls.mode",
		"raft: {heartbeatIntervalMilliseconds: 0}":              "spec.raft.heartbeatIntervalMilliseconds",
		"raft: {electionTimeoutMinMilliseconds: 490}":           "spec.raft.electionTimeoutMinMilliseconds",
		"raft: {electionTimeoutMaxMilliseconds: 500}":           "spec.raft.electionTimeoutMaxMilliseconds",
		"raft: {snapshotThresholdEntries: 0}":                   "spec.raft.snapshotThresholdEntries",
		"update: {leaderTransferTimeoutSeconds: 0}":             "spec.update.leaderTransferTimeoutSeconds",
		"pod: {terminationGracePeriodSeconds: 0}":               "spec.pod.terminationGracePeriodSeconds",
		"storage: {size: '-1'}":                                 "spec.storage.size",
		"storage: {retention: {whenDeleted: ''}}":               "spec.storage.retention.whenDeleted",
		"storage: {retention: {whenScaled: Keep}}":              "spec.storage.retention.whenScaled",
		"recovery: {memberReplacement: {mode: ''}}":             "spec.recovery.memberReplacement.mode",
		"recovery: {memberReplacement: {afterSeconds: 0}}":      "spec.recovery.memberReplacement.afterSeconds",
		"store: {history: {size: 1Ki}}":                         "spec.store.history.size",
		"pod: {labels: {conclave.dev/cluster: x}}":              "spec.pod.labels[conclave.dev/cluster]",
		"pod: {annotations: {conclave.dev/x: x}}":               "spec.pod.annotations[conclave.dev/x]",
		"inheritedMetadata: {labels: {conclave.dev/x: x}}":      "spec.inheritedMetadata.labels[conclave.dev/x]",
		"inheritedMetadata: {annotations: {conclave.dev/x: x}}": "spec.inheritedMetadata.annotations[conclave.dev/x]",

		"networkPolicy: {clientFrom: [{podSelector: " + badSelector + "}]}":           "clientFrom[0].podSelector",
		"networkPolicy: {monitoringFrom: [{namespaceSelector: " + badSelector + "}]}": "[0].namespaceSelector",
	} {
		t.Run(field, func(t *testing.T) {
			w := settledWorld(t, 3)
			if err := yaml.UnmarshalStrict([]byte(spec), &w.Cluster.Spec); err != nil {
				t.Fatal(err)
			}
			w.run()
			w.expectSteps()
			w.expectCondition(v1.ConditionStalled, "True", v1.ReasonInvalidSpec)
			w.expectMessage(v1.ConditionStalled, field)
		})
	}
}
