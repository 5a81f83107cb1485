package config

import "github.com/conclave-dev/conclave/pkg/config/document"

// emptyVersionsMax limits the versions that HadFields visits.
const emptyVersionsMax = 100

// HadFields reports whether a key had fields in its last version up to a revision that
// was neither empty nor deleted. It is false once history has lost that version.
func (v *View) HadFields(namespace, key string, revision uint64) bool {
	if v.unpinned != nil {
		return v.unpinned.HadFields(namespace, key, revision)
	}
	visited := 0
	for entry := range v.History(namespace, key, revision) {
		if !entry.Deleted() && !document.IsEmptyFile(partOf(entry)) {
			return document.HasFields(partOf(entry))
		}
		visited++
		if visited == emptyVersionsMax {
			break
		}
	}
	return false
}
