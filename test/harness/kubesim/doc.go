// Package kubesim simulates the kubelet and the workload controllers, for the tests of ConfigExports. [Kubelet.StepPod]
// advances a pod, and [StepWorkload] advances a Deployment, ReplicaSet or StatefulSet. Both keep all their state in the
// API objects, and do no I/O. The caller owns the clock and stores the objects, in memory or in an API server.
//
// TestKubeletMatchesRecordings compares the kubelet with statuses from a real one. To record those again, start the
// local Kubernetes, and run in the project's root:
//
//	CGO_ENABLED=0 bin/kube exec -- go test ./test/harness/kubesim -run Recordings -record
//
// The package has no scheduler, quotas or volumes; the fleet simulator has those.
package kubesim
