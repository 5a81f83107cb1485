// Package trialrule decides whether a workload can have a trial pod: an extra (canary) pod that runs new
// configuration next to the workload's own pods. It also decides whether a workload's update is manual.
//
// It promises one answer to "conclave protect", which reads manifests, and to the operator, which reads live objects.
//
// It never imports Kubernetes, which the command line doesn't link.
//
// internal/cli/protect and internal/controller/configexport/trial call it.
package trialrule
