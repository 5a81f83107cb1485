// Package stamp builds and reads the annotation by which a ConfigExport restarts a workload.
//
// The annotation is on the pod template, and its value is CHANGES-DIGEST-UID, such as
// 3-9f86d081884c7d65-6ba7b810. Running workloads carry it, so those parts must not change.
// A Deployment has a copy in its own metadata, by which StateOf distinguishes an undo from an apply.
//
// Packages configexport and trial call it.
package stamp
