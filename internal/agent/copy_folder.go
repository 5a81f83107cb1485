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
// But an agent's name may change between two runs: a re-created container has a new host name, and an init container
// has no reader name. So an agent may also read a copy that was saved under another name, but only with the same
// endpoints. While no node responds, the agent can't know whether changed endpoints belong to the same store.

const copySuffix = ".copy"

// lockSuffix names an empty file next to the copy, which the agent locks for as long as it runs.
const lockSuffix = ".lock"

// A starting agent keeps the files of stoppedAgentsMax stopped agents of its document and store. It also keeps
// those of every agent that runs, or has written within restartAllowance, and so may only be restarting.
const (
	stoppedAgentsMax = 32
	restartAllowance = time.Hour
)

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

// sameDocument returns the pattern for the copies that any reader has saved from any store.
func (n copyName) sameDocument() string {
	n.store = "*"
	return n.sameStore()
}

// sameArguments returns the pattern for the copies that were saved with this store and --reader on any host.
func (n copyName) sameArguments() string {
	n.reader = "*"
	return n.fileName()
}

// unnamed returns the file that all agents up to 0.8.0 share.
func (n copyName) unnamed() string { return n.document + copySuffix }

// findOtherCopy chooses the copy of another name that the agent may start from.
func (c *copies) findOtherCopy() {
	own, err := client.ReadCopy(c.ownPath)
	if err == nil {
		// An init container and a sidecar write the same file, and neither must take it back to older values.
		// Nor must an agent that has run as 0.8.0 in between.
		for _, other := range c.readOthers(c.name.sameStore(), c.name.unnamed()) {
			if other.ClusterID == own.ClusterID && other.Revision > own.Revision {
				c.otherPath = other.path
				return
			}
		}
		return
	}

	// A change of name must not lift a denial. So take over the inherited copy's denial, and any later one.
	c.otherPath, c.otherIsDoubtful = c.inheritedCopy()
	if c.otherPath != "" {
		c.loadDenial(c.otherPath + deniedSuffix)
	}
	for _, pattern := range []string{c.name.sameStore(), c.name.unnamed()} {
		for _, marker := range c.listFiles(pattern + deniedSuffix) {
			if !modTime(marker).Before(modTime(c.otherPath)) {
				c.loadDenial(marker)
			}
		}
	}
}

// inheritedCopy returns the path of the copy that stands in for the agent's missing one, or "". The copy is
// doubtful if it doesn't record its store.
func (c *copies) inheritedCopy() (path string, isDoubtful bool) {
	if others := c.readOthers(c.name.sameStore()); len(others) > 0 {
		return others[0].path, false
	}
	// The unnamed copy must outlast an upgrade. But if another store uses the folder, it may be that store's.
	unnamed := c.readOthers(c.name.unnamed())
	if len(unnamed) == 0 || len(c.readOthers(c.name.sameDocument())) > 0 {
		return "", false
	}
	return unnamed[0].path, true
}

// copiesOfOtherEndpoints returns the copies that this agent may have saved before its endpoints changed, newest
// first. They may as well be another store's, so they serve only for a warning.
func (c *copies) copiesOfOtherEndpoints() []loadedCopy {
	if c.ownPath == "" {
		return nil
	}
	isNeighbour := func(other loadedCopy) bool { return isLocked(other.path + lockSuffix) }
	return slices.DeleteFunc(c.readOthers(c.name.sameReaderFlag()), isNeighbour)
}

// inheritMarkers takes over the record of a crash from an earlier run under another name: from 0.8.0, or from a
// container with another host name. It moves the files, so that one crash counts against only one agent.
// 0.8.0 holds no lock, so its markers count even while it runs, as they do for another agent of 0.8.0.
func (c *copies) inheritMarkers() {
	earlierRuns := c.stoppedAgents(c.name.sameArguments())
	earlierRuns = append(earlierRuns, filepath.Join(filepath.Dir(c.ownPath), c.name.unnamed()))
	for _, path := range earlierRuns {
		failedErr := os.Rename(path+failedSuffix, c.ownPath+failedSuffix)
		candidateErr := os.Rename(path+candidateSuffix, c.ownPath+candidateSuffix)
		if failedErr == nil || candidateErr == nil {
			return
		}
	}
}

// stoppedAgents returns the copies' paths for the agents that match a pattern and no longer run, the most recently
// active first. An agent that has only run a candidate has no file at that path.
func (c *copies) stoppedAgents(pattern string) []string {
	var paths []string
	written := map[string]time.Time{}
	for _, lock := range c.listFiles(pattern + lockSuffix) {
		path := strings.TrimSuffix(lock, lockSuffix)
		if path != c.ownPath && !isLocked(lock) {
			paths = append(paths, path)
			written[path] = lastWritten(path)
		}
	}
	slices.SortFunc(paths, func(a, b string) int { return written[b].Compare(written[a]) })
	return paths
}

// filesOf returns a copy and the files next to it. It omits the marker of a denial, which must outlast them.
func filesOf(copyPath string) []string {
	return []string{copyPath, copyPath + candidateSuffix, copyPath + failedSuffix, copyPath + lockSuffix}
}

// lastWritten returns when an agent last wrote one of its files, or the zero time if it has none.
func lastWritten(copyPath string) time.Time {
	var times []time.Time
	for _, path := range filesOf(copyPath) {
		times = append(times, modTime(path))
	}
	return slices.MaxFunc(times, time.Time.Compare)
}

// readOthers returns the intact copies of other names that match a pattern, newest first, without their documents.
func (c *copies) readOthers(patterns ...string) []loadedCopy {
	var paths []string
	for _, pattern := range patterns {
		paths = append(paths, c.listFiles(pattern)...)
	}
	var others []loadedCopy
	for _, path := range paths {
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

// removeOldCopies keeps changing names from filling the folder. An agent whose copy is removed inherits the newest
// one, which always stays.
func (c *copies) removeOldCopies() {
	stopped := c.stoppedAgents(c.name.sameStore())
	if len(stopped) <= stoppedAgentsMax {
		return
	}
	saved := c.readOthers(c.name.sameStore())
	for _, old := range stopped[stoppedAgentsMax:] {
		isNewestCopy := len(saved) > 0 && saved[0].path == old
		if isNewestCopy || time.Since(lastWritten(old)) < restartAllowance {
			continue
		}
		for _, path := range filesOf(old) {
			_ = os.Remove(path) // A file that stays only takes space.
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
