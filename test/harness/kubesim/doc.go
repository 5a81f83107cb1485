// Package kubesim simulates the kubelet and the workload controllers, for the tests of ConfigExports. [Kubelet.StepPod]
// advances a pod, and [StepWorkload] advances a Deployment, ReplicaSet or StatefulSet. Both keep all their state in the
// API objects, and do no I/O. The caller owns the clock and stores the objects, in memory or in an API server.
//
// The package has no scheduler, quotas or volumes; the fleet simulator has those.
package kubesim
