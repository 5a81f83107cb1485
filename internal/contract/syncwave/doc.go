// Package syncwave reads the sync wave of an object, which orders the resources of an application of Argo CD.
//
// It promises one answer to "conclave protect", which reads manifests, and to the operator, which reads live objects.
//
// It never imports Kubernetes, which the command line doesn't link.
//
// internal/cli/protect and internal/controller/configsync call it.
package syncwave
