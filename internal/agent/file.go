package agent

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
)

// linksMax limits the symlinks that resolve follows, so that a cycle of links can't make it run forever.
const linksMax = 40

// file is the destination of --to.
type file struct {
	// given is the absolute path of --to. It is resolved at each use, because its links and directories may
	// change.
	given string
	// isLink is set if given was a symlink at the start. Only then does the agent write to the link's target. A
	// link that appears later could point at any file, so the agent replaces that link instead of following it.
	isLink bool
	// mode is 0 without --mode.
	mode fs.FileMode
	// id is a random part of the temporary file's name. If two agents used the same name, one could rename the
	// other's file into place before it has passed --check.
	id uint32
}

func newFile(name string, mode fs.FileMode) (*file, error) {
	given, err := absolutePath(name)
	if err != nil {
		return nil, fmt.Errorf("--to: %w", err)
	}
	link, _ := os.Readlink(given)
	f := &file{given: given, isLink: link != "", mode: mode, id: rand.Uint32()}
	if info, err := os.Lstat(f.path()); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("--to %s: expected a regular file, or a link to one; for a directory, use --to-dir", name)
	}
	if _, err := os.Stat(filepath.Dir(f.path())); err != nil {
		return nil, fmt.Errorf("--to: %w; create the directory first", err)
	}
	return f, nil
}

// path returns the file's current location. It resolves links in the directories, and the file's own link only
// if isLink is set.
func (f *file) path() string {
	if f.isLink {
		return resolve(f.given, new(linksMax))
	}
	dir, name := filepath.Split(f.given)
	return filepath.Join(resolve(dir, new(linksMax)), name)
}

// resolve follows the symlinks in an absolute path. Unlike filepath.EvalSymlinks, it also works if the path or a
// link's target doesn't exist yet. Each dangling link that it follows decrements *linksLeft, and it stops at 0.
func resolve(name string, linksLeft *int) string {
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		return resolved
	}
	name = filepath.Clean(name)
	if filepath.Dir(name) == name {
		return name
	}
	dir := resolve(filepath.Dir(name), linksLeft)
	name = filepath.Join(dir, filepath.Base(name))
	link, err := os.Readlink(name)
	if err != nil || *linksLeft == 0 {
		return name
	}
	*linksLeft--
	if !filepath.IsAbs(link) {
		link = filepath.Join(dir, link)
	}
	return resolve(link, linksLeft)
}

func (f *file) hasContent(c *content) bool { return fileHas(f.path(), c.data, anyMode) }

// replace writes the content to a temporary file in the same directory, and renames that over the destination.
// check, which may be nil, and beforePublish run before the rename, and either can prevent it with an error.
func (f *file) replace(c *content, check func(string) error, beforePublish func() error) error {
	path := f.path()
	if info, err := os.Lstat(path); err == nil && info.IsDir() {
		return fmt.Errorf("%s has become a directory; remove it", path)
	}
	// The staged name is hidden from globs. It keeps the extension, by which checks often choose a parser.
	dir, name := filepath.Split(path)
	staged := fmt.Sprintf("%s.conclave-%08x-%s", dir, f.id, name)
	if err := makeDirectories(filepath.Dir(path)); err != nil {
		return withRemedy(path, err)
	}
	defer func() { _ = os.Remove(staged) }() // The next start removes what remains.
	if err := stage(staged, c.data, path, f.mode); err != nil {
		return withRemedy(path, err)
	}
	if check != nil {
		if err := check(staged); err != nil {
			return err
		}
	}
	if err := beforePublish(); err != nil {
		return err
	}
	defer syncDirectoryOf(path)
	return withRemedy(path, os.Rename(staged, path))
}

func (f *file) ensureMode(*content) error { return applyMode(f.path(), f.mode) }

// stagedPrefix matches the start of the temporary names that replace uses.
var stagedPrefix = regexp.MustCompile(`^\.conclave-[0-9a-f]{8}-`)

// removeStaged removes this destination's temporary files, with any id, such as those that a killed agent left.
func (f *file) removeStaged() {
	dir, name := filepath.Split(f.path())
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if prefix := stagedPrefix.FindString(entry.Name()); prefix != "" && entry.Name() == prefix+name {
			_ = os.Remove(dir + entry.Name())
		}
	}
}

// pendingMarker returns the path of a hidden file that exists while a change awaits its --on-change.
func (f *file) pendingMarker() string {
	dir, name := filepath.Split(f.path())
	return dir + "." + name + ".conclave-pending"
}
