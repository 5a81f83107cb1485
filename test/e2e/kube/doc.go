// Package kube tests the chart and the operator on a real Kubernetes. It holds
// only tests.
//
// TestKube installs the chart, forms a cluster, breaks it and deletes it.
// Meanwhile a pod (../writer) records its requests, and ../history checks them.
// Each step is a row in rows_test.go, and names its tier. test/e2e/kube/results.md lists the results.
//
// The cluster has three members on three Kubernetes nodes. Four workers read and write throughout, and their history
// must be linearizable. Where no write may fail, they retry once.
//
// ../kube.sh runs the rows of a tier or one row, and names what the machine lacks. make release-kube runs every row
// in full, in about two and a half hours, and writes the results. To run one row, of any tier:
//
//	make kube-up
//	CONCLAVE_TIER=release FAILURES=test/e2e/kube/results.md test/e2e/kube.sh "kill the leader"
//
// The rows run on conda-forge's Kubernetes 1.34. The areas oldest and newest of the long tier run three of them on
// 1.32 and 1.37, and newest builds its Kubernetes from source. The upgrade rows install the latest release from the
// git history. Rows with a check need prometheus on the PATH.
//
// Most tests judge verdicts with the kstatus library and Argo CD's Lua interpreter, but two rows use the real deploy
// tools. "protect a chart with Helm" skips Helm 3 without a path in HELM3. "protect a chart under Argo CD" runs
// Argo CD 3.4.3, and needs argocd (conda-forge: argocd-cli), redis-server and git.
package kube
