package agent

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// Several agents may share the folder of --copy. Each writes only its own copy and markers, so that none takes
// another's running candidate for a crash, or replaces prod's values with staging's.
//
// But an agent's name and endpoints may change between two runs: a re-created container has a new host name, and
// an init container has no reader name. So an agent may also read a copy that was saved under another name.

const copySuffix = ".copy"

// copiesPerStoreMax limits the other agents' copies of one document and store that a starting agent keeps.
const copiesPerStoreMax = 32

// A copyName identifies an agent's copy. Each field is a hash.
type copyName struct {
	// document covers what the agent reads, and the path or program that receives it.
	document string
	store    string
	// readerFlag covers --reader, which may be empty. reader covers the name under which the agent reports.
	readerFlag, reader string
}

func newCopyName(o Options, source client.CopySource) copyName {
	consumer := o.destination()
	if consumer == "" {
		consumer = filepath.Base(o.Program[0])
	}
	return copyName{
		document:   shortHash(source.String()+consumer, 8),
		readerFlag: shortHash(o.readerFlag, 4),
		reader:     shortHash(o.Render.Reader, 4),
	}
}

// SetStore tells the agent how the user has addressed the store, so that it keeps the copies of different stores
// apart. The order of the addresses doesn't matter. Call it before Run.
func (a *Agent) SetStore(addresses ...string) {
	c := &a.copies
	if c.ownPath == "" {
		return
	}
	sorted := slices.Sorted(slices.Values(addresses))
	c.name.store = shortHash(strings.Join(sorted, " "), 4)
	c.ownPath = filepath.Join(a.options.Copy, c.name.fileName())
}

func shortHash(text string, bytes int) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:bytes])
}

func (n copyName) fileName() string {
	return strings.Join([]string{n.document, n.store, n.readerFlag, n.reader}, "-") + copySuffix
}

// sameStore returns the pattern for the copies that any reader has saved from this store.
func (n copyName) sameStore() string {
	n.readerFlag = "*"
	n.reader = "*"
	return n.fileName()
}

// sameReaderFlag returns the pattern for the copies that were saved with this --reader from any store.
func (n copyName) sameReaderFlag() string {
	n.store = "*"
	n.reader = "*"
	return n.fileName()
}

// unnamed returns the file that all agents up to 0.8.0 share. Its markers of a crash are ignored, because they may
// belong to an agent that still runs.
func (n copyName) unnamed() string { return n.document + copySuffix }

// findOtherCopy chooses the copy of another name that the agent may start from. It never chooses a copy whose
// store and --reader both differ.
func (c *copies) findOtherCopy() {
	own, err := client.ReadCopy(c.ownPath)
	if err == nil {
		// An init container and a sidecar write the same file, and neither must take it back to older values.
		for _, other := range c.readOthers(c.name.sameStore()) {
			if other.ClusterID == own.ClusterID && other.Revision > own.Revision {
				c.otherPath = other.path
				return
			}
		}
		return
	}

	// A change of name must not lift a denial. So take over the inherited copy's denial, and any later one.
	c.otherPath = c.inheritedCopy()
	if c.otherPath != "" {
		c.loadDenial(c.otherPath + deniedSuffix)
	}
	for _, pattern := range []string{c.name.sameStore(), c.name.sameReaderFlag(), c.name.unnamed()} {
		for _, marker := range c.listFiles(pattern + deniedSuffix) {
			if !modTime(marker).Before(modTime(c.otherPath)) {
				c.loadDenial(marker)
			}
		}
	}
}

// inheritedCopy returns the path of the copy that stands in for the agent's missing one, or "".
func (c *copies) inheritedCopy() string {
	others := c.readOthers(c.name.sameStore())
	if len(others) > 0 {
		return others[0].path
	}
	others = c.readOthers(c.name.sameReaderFlag())
	if len(others) == 0 {
		others = c.readOthers(c.name.unnamed())
	}
	// If the copies are from several clusters, nothing says to which of them the agent's endpoints lead.
	isOtherCluster := func(other loadedCopy) bool { return other.ClusterID != others[0].ClusterID }
	if len(others) == 0 || slices.ContainsFunc(others, isOtherCluster) {
		return ""
	}
	return others[0].path
}

// readOthers returns the intact copies of other names that match a pattern, newest first, without their documents.
func (c *copies) readOthers(pattern string) []loadedCopy {
	var others []loadedCopy
	for _, path := range c.listFiles(pattern) {
		saved, err := client.ReadCopy(path)
		if err != nil {
			continue
		}
		saved.Document = nil
		others = append(others, loadedCopy{receivedDocument{Copy: saved}, path})
	}
	slices.SortStableFunc(others, func(a, b loadedCopy) int { return cmp.Or(newestFirst(a, b), b.Time.Compare(a.Time)) })
	return others
}

// removeOldCopies keeps changing names from filling the folder. An agent whose copy is removed inherits a newer one.
func (c *copies) removeOldCopies() {
	others := c.readOthers(c.name.sameStore())
	for _, old := range others[min(len(others), copiesPerStoreMax):] {
		for _, suffix := range []string{"", candidateSuffix, failedSuffix} {
			_ = os.Remove(old.path + suffix) // A file that stays only takes space.
		}
	}
}

// listFiles returns the paths in the folder whose names match a pattern, except for the agent's own copy.
// filepath.Glob would take the folder's name for a pattern too.
func (c *copies) listFiles(pattern string) []string {
	folder := filepath.Dir(c.ownPath)
	entries, _ := os.ReadDir(folder) // An unreadable folder has no usable copies.
	var paths []string
	for _, entry := range entries {
		matches, _ := filepath.Match(pattern, entry.Name()) // The pattern is always valid.
		if matches && entry.Name() != c.name.fileName() {
			paths = append(paths, filepath.Join(folder, entry.Name()))
		}
	}
	return paths
}

// modTime returns when a file was written, or the zero time if it is missing.
func modTime(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
