package trial

import (
	"fmt"
	"slices"
)

// A pod that can't start is blocked, unless it lacks a key of one of the group's objects: then it fails.
// A missing key of a mounted volume doesn't show in the pod's status, so this file compares the keys.

// withMissingKey returns a copy of a pod on the candidate, marked if it mounts a key that the candidate lacks.
func (d *decider) withMissingKey(w *Workload, p Pod) *Pod {
	for i := range d.in.Members {
		if m := &d.in.Members[i]; m.isChanged() {
			p.markMissingKey(w, m.Name, m.Keys)
		}
	}
	return &p
}

// withMissingStableKey returns a pod on the stable content, marked (in a copy) if it mounts a key that a shared
// object lacks. A new template may need a key that only the candidate has.
func (d *decider) withMissingStableKey(w *Workload, p *Pod) *Pod {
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

func (p *Pod) markMissingKey(w *Workload, export string, keys []string) {
	for _, key := range w.Links[export].MountedKeys {
		if !slices.Contains(keys, key) {
			p.Blocked = Blocker{}
			p.LacksKey = fmt.Sprintf("can't mount key %s of export %s", key, export)
		}
	}
}

// blockOnForeignKeys marks a pod as blocked, instead of failing, if its missing key belongs to an object outside
// the group.
func blockOnForeignKeys(pods []Pod, isOwn func(kind, name string) bool) {
	for i := range pods {
		if p := &pods[i]; p.KeySourceName != "" && !isOwn(p.KeySourceKind, p.KeySourceName) {
			p.Blocked = Blocker{Text: p.LacksKey}
			p.LacksKey = ""
		}
	}
}
