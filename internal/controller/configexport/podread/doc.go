// Package podread says whether a pod may have read earlier content of an export's ConfigMap or Secret (the object).
// Kubernetes doesn't record what a container has read, so the answer comes from the pod's restart annotation if that
// settles it, and otherwise from the containers' start times. Nothing here does I/O or reads a clock. Package
// configexport calls it.
package podread
