// Package v1 is version 1 of the API group conclave.dev. A RaftCluster describes a
// replicated configuration store: a Raft cluster of pods with one volume each.
// A ConfigSet writes keys to it, and a ConfigExport copies keys to a ConfigMap.
// A ConfigChannel rolls out their changes in steps.
//
// The operator implements every field. Defaults are in the schema, so
// `kubectl get -o yaml` shows the values in effect. The schema validates with
// CEL. [RaftCluster.Validate] adds the rules that CEL can't check, and repeats the few rules
// that protect the quorum and the data.
//
// The package imports only Kubernetes types, so a program can read and write
// RaftClusters without depending on a controller. The operator and the
// end-to-end tests use it too.
//
// +kubebuilder:object:generate=true
// +groupName=conclave.dev
package v1
