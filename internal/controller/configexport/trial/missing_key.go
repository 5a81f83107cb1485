package trial

import (
	"cmp"
	"fmt"
	"slices"
)

// This file classifies pods that can't start because a ConfigMap or Secret lacks a key.
//
// Such a pod fails if one of the group's exports writes that object: the content is at fault, so a candidate
// that drops a required key is rejected. If the object is unrelated, the pod is only
// blocked, as by a missing image: the rollout waits, and nothing counts against the content.
//
// The kubelet reports a variable's missing key in the pod's status, but not a volume's. So the keys that volumes
// require are compared with the content here.
//
// A pod template may also need a key that only the candidate has, as when one deploy adds both the key and its
// mount. The workload then gets a rescue, without waiting for its pods to fail: with a subPath, they may never do.
//
// Such a template doesn't set failsOnStable, though. That flag also makes a failed trial inconclusive, and lets a
// workload without a trial alternate between both contents. A pod without its subPath file may be serving, so a
// crashing candidate must still be withdrawn. Hence the separate field missingKey.

// withMissingKey returns a copy of p, a pod on the candidate. It sets MissingKeyMessage if w's volumes require a
// key that the candidate lacks.
func (d *decider) withMissingKey(w *Workload, p Pod) *Pod {
	for _, e := range d.changed {
		p.markMissingKey(w, e.Name, d.offer.contents[e.Name].Keys)
	}
	return &p
}

// withMissingStableKey is like withMissingKey for a pod on the stable (current) content. It checks the keys that
// the exports' objects have now, because a new pod template may need a key that only the candidate has.
func (d *decider) withMissingStableKey(w *Workload, p *Pod) *Pod {
	// The required keys come from the workload's current pod template, so they say nothing about an older pod.
	// And a pod that has started a container has already mounted its volumes.
	if !p.Current || p.hasRun() {
		return p
	}
	marked := *p
	for _, e := range d.exports {
		marked.markMissingKey(w, e.Name, e.SharedKeys)
	}
	return &marked
}

// markMissingKey marks p as failing, instead of blocked, if w's volumes require a key of the export's object
// that isn't in availableKeys.
func (p *Pod) markMissingKey(w *Workload, export string, availableKeys []string) {
	for _, key := range w.Links[export].MountedKeys {
		if !slices.Contains(availableKeys, key) {
			p.Blocked = Blocker{}
			p.MissingKeyMessage = fmt.Sprintf("can't mount key %s of export %s", key, export)
		}
	}
}

// blockOnForeignKeys marks each pod as blocked, instead of failing, whose missing key belongs to an unrelated
// object. isOwn reports whether the group writes the named ConfigMap or Secret.
func blockOnForeignKeys(pods []Pod, isOwn func(kind, name string) bool) {
	for i := range pods {
		if p := &pods[i]; p.KeySourceName != "" && !isOwn(p.KeySourceKind, p.KeySourceName) {
			p.Blocked = Blocker{Text: p.MissingKeyMessage}
			p.MissingKeyMessage = ""
		}
	}
}

// recordMissingKey sets the candidate's missingKey. It keeps the recorded key during the update, in which the exports'
// objects have the candidate, and so no longer show what the stable content lacks.
//
// It begins no outage, which would also hide a candidate's failures. Pods that serve without their file
// are better than pods that crash, so the pods' own health still decides whether a failed candidate is rejected.
func (d *decider) recordMissingKey() {
	if d.state.phase.sharesCandidate() || d.state.phase == phaseRejected {
		return
	}
	d.state.candidate.missingKey = ""
	for _, w := range d.monitored {
		d.state.candidate.missingKey = cmp.Or(d.state.candidate.missingKey, d.keyOnlyInCandidate(w))
	}
}

// keyOnlyInCandidate returns a key that w's template needs, and that the candidate adds to an export's object. It
// returns "" if there is none.
func (d *decider) keyOnlyInCandidate(w *Workload) string {
	for _, e := range d.exports {
		for _, key := range w.Links[e.Name].NeededKeys {
			if slices.Contains(d.offer.contents[e.Name].Keys, key) && !slices.Contains(e.SharedKeys, key) {
				return key
			}
		}
	}
	return ""
}
