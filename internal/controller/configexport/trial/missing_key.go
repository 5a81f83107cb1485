package trial

import (
	"fmt"
	"slices"
)

// This file classifies pods that can't start because a ConfigMap or Secret lacks a key.
//
// Such a pod fails if one of the group's exports writes that object: the content is at fault, so a candidate
// (new content under test) that drops a required key is rejected. If the object is unrelated, the pod is only
// blocked, as by a missing image: the rollout waits, and nothing counts against the content.
//
// The kubelet reports a variable's missing key in the pod's status, but not a volume's. So the keys that volumes
// require are compared with the content here.

// withMissingKey returns a copy of p, a pod on the candidate. It sets MissingKeyMessage if w's volumes require a
// key that the candidate lacks.
func (d *decider) withMissingKey(w *Workload, p Pod) *Pod {
	for i := range d.in.Members {
		if m := &d.in.Members[i]; m.isChanged() {
			p.markMissingKey(w, m.Name, m.CandidateKeys)
		}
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
	for i := range d.in.Members {
		m := &d.in.Members[i]
		marked.markMissingKey(w, m.Name, m.SharedKeys)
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
