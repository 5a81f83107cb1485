package protect

import "github.com/conclave-dev/conclave/internal/contract/syncwave"

// Argo CD applies a sync wave only after all objects of the earlier waves are healthy. A workload needs its exports'
// copies, and an export needs its workloads, so they must all be in the same wave.

// SyncWave returns the wave of the first protected workload, which the resources join.
func (p *Plan) SyncWave() int { return syncwave.Of(p.Patches[0].workload.Metadata.Annotations) }

// warnOfSyncWaves warns if the protected workloads are in several waves. config/argocd/plugin.yaml looks for the
// warning's words.
func (p *planner) warnOfSyncWaves() {
	first := p.Patches[0].workload
	for _, patch := range p.Patches {
		if syncwave.Of(patch.workload.Metadata.Annotations) != p.SyncWave() {
			p.warnf("%s and %s are in different sync waves, so a sync of Argo CD could wait forever; "+
				"give them the same wave, or pass the ConfigMaps of one to --skip", first, patch.workload)
			return
		}
	}
}
