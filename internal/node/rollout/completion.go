package rollout

import (
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

// A channel's stored record says only in Rollout.Reason how well a completed rollout was tested. Stored records of
// every release have these two texts, so they never change. Clients get the facts as fields.
const (
	// reasonNoReplicas is the whole reason of a rollout that no pod has tried.
	reasonNoReplicas = "untried: no workload that it changes has replicas"
	// reasonSkippedImporters precedes an importer's name, which ends at a semicolon or with the reason.
	reasonSkippedImporters = "without a verdict from some importers, such as "
)

// HadNoReplicas reports whether a rollout completed untried, because no workload that it changes had replicas.
func HadNoReplicas(r *config.Rollout) bool {
	return r.State == config.RolloutCompleted && r.Reason == reasonNoReplicas
}

// SkippedImporter names an importer without whose verdict a rollout has completed, or returns "".
func SkippedImporter(r *config.Rollout) string {
	if r.State != config.RolloutCompleted {
		return ""
	}
	_, rest, _ := strings.Cut(r.Reason, reasonSkippedImporters)
	name, _, _ := strings.Cut(rest, ";")
	return name
}
