// Package e2e is the folder of the end-to-end tests. They use real programs,
// disks and networks, and see them as users do.
//
//	process  clusters of node processes on this machine
//	kube     the chart and the operator on a real Kubernetes; kube.sh runs it
//	history  checks recorded requests against a model of the store
//	writer   a pod that records such requests
//
// demo.sh runs the Kubernetes tutorial, and rollout-demo.sh shows rollouts on this machine.
// check-demo.sh checks what each prints. image.sh builds the image from the programs in bin,
// and source-image.sh builds and runs the Dockerfile's image.
package e2e
