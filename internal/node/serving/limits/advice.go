package limits

import (
	"fmt"
	"sync"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// The operator copies advice into a resource's status. So advice has shares in whole percent and no used sizes,
// which would change that status with every write.

// DescribeShortage explains the rejection of a write by a quota that may be far from full.
func DescribeShortage(usedBytes, quotaBytes int64) string {
	return fmt.Sprintf("%d%% of the quota's %d bytes are used, and the write doesn't fit the rest",
		percent(usedBytes, quotaBytes), quotaBytes)
}

// NamespaceQuota says what fills a namespace's quota, and how to make room. Its reader must be allowed to read the
// whole namespace.
func NamespaceQuota(view *config.View, namespace string) string {
	usage := view.Namespace(namespace)
	consumer, remedy := largestConsumer(usage.ReleaseBytes, usage.Bytes)
	return joinAdvice(consumer, PruneAdvice(view, namespace), remedy)
}

// PruneAdvice names the command that deletes the releases of a namespace's deleted channels. It returns "" if
// there are none.
func PruneAdvice(view *config.View, namespace string) string {
	if countOrphans(view, namespace) == 0 {
		return ""
	}
	return "delete the releases of deleted channels with conclave release prune " + namespace
}

// Advisor says what fills the store's quota. That takes a scan of all namespaces, and a full store may refuse
// many writes at one revision. So it caches the last scan. The zero value is ready, and safe for concurrent use.
type Advisor struct {
	mu   sync.Mutex
	last *storeContents
}

// storeContents is the result of a scan.
type storeContents struct {
	revision uint64
	largest  config.Namespace
	// mostOrphans is the namespace with the most releases of deleted channels, or "".
	mostOrphans string
}

// StoreQuota says what fills the store's quota, and how to make room. It names only what the reader may read.
func (a *Advisor) StoreQuota(view *config.View, may Permissions) string {
	if !may.on(access.Read, "") {
		return "all namespaces share this quota; delete keys or releases, or ask an admin to raise it"
	}
	contents := a.contentsOf(view)
	consumer, remedy := largestConsumer(view.ReleaseBytes, view.LiveBytes)
	if largest := contents.largest; may.on(access.Read, largest.Name) {
		consumer += fmt.Sprintf(", and the largest namespace is %s, with %d%%",
			largest.Name, percent(largest.Bytes, view.LiveBytes))
	}
	prune := ""
	if contents.mostOrphans != "" && may.on(access.Read, contents.mostOrphans) {
		prune = PruneAdvice(view, contents.mostOrphans)
	}
	return joinAdvice(consumer, prune, remedy)
}

func (a *Advisor) contentsOf(view *config.View) *storeContents {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last != nil && a.last.revision == view.Revision {
		return a.last
	}
	contents := &storeContents{revision: view.Revision}
	mostOrphans := 0
	for n := range view.Namespaces() {
		if n.Bytes > contents.largest.Bytes {
			contents.largest = n
		}
		if orphans := countOrphans(view, n.Name); orphans > mostOrphans {
			mostOrphans = orphans
			contents.mostOrphans = n.Name
		}
	}
	a.last = contents
	return contents
}

// largestConsumer says whether releases take most of the used bytes, and what to delete.
func largestConsumer(ofReleases, used int64) (consumer, remedy string) {
	if 2*ofReleases > used {
		return fmt.Sprintf("releases take %d%% of the used bytes", percent(ofReleases, used)),
			"delete unused releases and channels"
	}
	return fmt.Sprintf("keys and channels take %d%% of the used bytes", percent(used-ofReleases, used)),
		"delete unused keys and channels"
}

// joinAdvice returns the advice for a quota. prune may be empty.
func joinAdvice(consumer, prune, remedy string) string {
	if prune != "" {
		remedy = prune + ", " + remedy
	}
	return consumer + "; " + remedy + ", or raise the quota"
}

// countOrphans returns the number of releases that "conclave release prune" would delete.
func countOrphans(view *config.View, namespace string) (orphans int) {
	all := view.Releases(namespace)
	if len(all) == 0 {
		return 0
	}
	var owners releasename.Owners
	for _, c := range view.Channels(namespace) {
		owners.Add(c.Name, c.Policy.Prefix, c.Stable.Name, c.Previous.Name, c.Rollout.Release.Name)
	}
	for _, release := range all {
		if owners.IsOrphan(release.Name, release.Prefix, release.Revision) {
			orphans++
		}
	}
	return orphans
}
