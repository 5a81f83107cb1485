package gate

import (
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// maxOwnerLookups limits the keys and directories that one write checks for an owner.
	maxOwnerLookups = 2000
	// maxNeighbors is how many keys under a directory are checked.
	maxNeighbors = 8
)

// warnOfOwner adds a Conclave-Warning if a revision changed a key that a ConfigSet manages. A ConfigSet is a
// Kubernetes resource whose values the operator keeps in the store, so the operator would revert the change.
//
// The store doesn't know the ConfigSets, only the authors of its keys. So a key counts as managed if a ConfigSet wrote
// its previous value, or a key directly in a directory above it. A ConfigSet's prefix ends in "/", so it covers all of
// such a directory. The store could instead record which ConfigSet owns each prefix. But that new state would need a
// feature level, and a record could remain after its ConfigSet was deleted.
func (c *Call) warnOfOwner(revisionNumber uint64) {
	header := c.request.ReplyHeader
	if header == nil || !c.needsOwnerWarnings() {
		return
	}
	search := ownerSearch{view: c.gate.store.Current(), before: revisionNumber - 1, unowned: map[string]bool{}}
	revision := search.view.RevisionAt(revisionNumber)
	if revision == nil {
		return
	}
	for change := range revision.Changes() {
		key := change.Entry.Key
		if name, ok := search.ownerOf(change.Namespace, key); ok {
			header.Add("Conclave-Warning",
				fmt.Sprintf("key %+.200q is %s", key, managedBy(c.visibleOwner(change.Namespace, key, name))))
			header.Add("Conclave-Warning-Code", string(client.WarningManaged))
			return
		}
		if search.lookups >= maxOwnerLookups {
			return
		}
	}
}

// needsOwnerWarnings reports whether the cluster has an operator, and the caller is not itself a ConfigSet.
func (c *Call) needsOwnerWarnings() bool {
	authenticator := c.gate.options.Identity
	isConfigSet := strings.HasPrefix(c.caller.Resource, remedy.ConfigSetAuthor)
	return authenticator != nil && authenticator.HasOperator() && !isConfigSet
}

// visibleOwner returns name if the caller may read the key, and otherwise "". Seeing a key's author needs the
// read permission.
func (c *Call) visibleOwner(namespace, key, name string) string {
	if !c.May(access.Need{Right: access.Read, Namespace: namespace, Name: key}) {
		return ""
	}
	return name
}

func managedBy(configSet string) string {
	owner := "ConfigSet " + configSet
	if configSet == "" {
		owner = "a ConfigSet"
	}
	return "managed by " + owner + ", which reverts this write unless it is paused or was deleted; change the ConfigSet instead"
}

// ownerSearch finds the owners of one revision's keys, which share a namespace.
type ownerSearch struct {
	view *config.View
	// before is the last revision before the write.
	before uint64
	// unowned holds the directories in which no owner was found.
	unowned map[string]bool
	// lookups counts against maxOwnerLookups.
	lookups int
}

// ownerOf returns the key's ConfigSet, as in "pay/db".
func (s *ownerSearch) ownerOf(namespace, key string) (name string, ok bool) {
	s.lookups++
	if previous, _ := s.view.GetAt(namespace, key, s.before); previous != nil { // Pruned history has no owner.
		if name, ok = strings.CutPrefix(previous.Author, remedy.ConfigSetAuthor); ok {
			return name, true
		}
	}
	// Walk up the key's directories: for a/b/c, check a/b/ and then a/. Stop at one that was already searched.
	for end := strings.LastIndexByte(key, '/'); end >= 0; end = strings.LastIndexByte(key[:end], '/') {
		directory := key[:end+1]
		if s.unowned[directory] {
			break
		}
		if name, ok = s.ownerOfDirectory(namespace, directory); ok {
			return name, true
		}
		s.unowned[directory] = true
	}
	return "", false
}

// ownerOfDirectory returns the ConfigSet that wrote a key directly in a directory. It looks at only the first
// maxNeighbors keys under it.
func (s *ownerSearch) ownerOfDirectory(namespace, directory string) (name string, ok bool) {
	s.lookups++
	entries, err := s.view.Scan(namespace, directory, s.view.Revision)
	if err != nil {
		return "", false
	}
	seen := 0
	for entry := range entries {
		configSet, byConfigSet := strings.CutPrefix(entry.Author, remedy.ConfigSetAuthor)
		inSubdirectory := strings.Contains(strings.TrimPrefix(entry.Key, directory), "/")
		if byConfigSet && !inSubdirectory {
			return configSet, true
		}
		seen++
		if seen == maxNeighbors {
			break
		}
	}
	return "", false
}
