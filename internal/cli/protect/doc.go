// Package protect generates what puts an application's ConfigMaps under a rollout: a ConfigSet that
// reads them, a ConfigChannel, an export of each, and a patch that points the pods at the exports.
//
// The files depend on names and references only, so a change of a value leaves them as they are,
// and they hold no value. The package contacts nothing, and never overwrites an edited file unasked.
//
//	manifests.go  reading ConfigMaps and workloads
//	workload.go   what one workload refers to, and how it can be protected
//	claims.go     the volumes that rule out a trial pod
//	plan.go       the choice of ConfigMaps, workloads and checksums
//	folder.go     writing and checking the files, which come from templates/
//
// internal/cli/deploy calls it for "conclave protect".
package protect
