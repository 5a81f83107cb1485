// Package exportmeta defines the records that show what a ConfigExport has delivered: the digest of
// its content, the annotations on its ConfigMap or Secret, and the stamp on the pods that it has restarted.
//
// Running workloads carry these records, so their formats never change. The package does no I/O, and imports no
// Kubernetes library.
//
// The operator writes the records, and conclave explain reads them.
package exportmeta
