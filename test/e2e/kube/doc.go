// Package kube tests the chart and the operator on a real Kubernetes. It holds
// only tests.
//
// TestKube installs the chart, forms a cluster, breaks it and deletes it.
// Meanwhile a pod (../writer) records its requests, and ../history checks them.
// Each step is a row in rows_test.go, and names its tier. test/e2e/kube/results.md lists the results.
//
// ../kube.sh runs the rows of a tier or one row, and names what the machine lacks.
package kube
