package remedy

// CompletedWithoutReplicas is the reason of a rollout that no pod has tried. The operator recognizes it in the channel
// of a ConfigChannel's spec.after. Released nodes write the same text, so it must not change.
const CompletedWithoutReplicas = "untried: no workload that it changes has replicas"

// SkippedImporters precedes an importer's name in the reason of a rollout that completed without that importer. The
// operator recognizes it, and warns the source's pipeline.
const SkippedImporters = "without a verdict from some importers, such as "
