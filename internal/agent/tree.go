package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"runtime"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file implements --to-dir, which writes each key as a file.

// currentLink names the link to the current version, as in a Kubernetes volume.
const currentLink = "..data"

// temporaryName matches the hidden directories and staged links that the agent creates in --to-dir.
var temporaryName = regexp.MustCompile(`^\.\.conclave-[0-9a-f]{8}$`)

// tree is the destination of --to-dir. Each version of its files is written into a new hidden directory, and one
// rename of ..data then changes all visible files:
//
//	..conclave-1f3a9c07/conf.d/app.conf                  a version
//	..data -> ..conclave-1f3a9c07
//	conf.d/app.conf -> ../..data/conf.d/app.conf
//
// Each file has its own link, so every directory can also hold foreign files, which the agent didn't write. A
// new file's link is made before the rename, and a deleted file's link is removed after it. In between, these
// links dangle.
type tree struct {
	dir string
	// mode is 0 without --mode.
	mode fs.FileMode
	// testHook is called before each change to the directory, so that tests can simulate a crash there.
	testHook func()
}

func newTree(name string, mode fs.FileMode) (*tree, error) {
	if runtime.GOOS == "windows" {
		return nil, errors.New("--to-dir needs to replace links in one step, which Windows can't; use --key with --to")
	}
	dir, err := absolutePath(name)
	if err != nil {
		return nil, fmt.Errorf("--to-dir: %w", err)
	}
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return nil, fmt.Errorf("--to-dir %s: expected a directory; for a file, use --to", name)
	}
	return &tree{dir: dir, mode: mode, testHook: func() {}}, nil
}

func (t *tree) path() string { return resolve(t.dir, new(linksMax)) }

// pendingMarker returns the path of a file that exists while a change awaits its --on-change.
func (t *tree) pendingMarker() string { return filepath.Join(t.path(), "..conclave-pending") }

// resolveAndLock resolves the directory's path for one operation, and locks the directory against concurrent agents.
func (t *tree) resolveAndLock() (r resolvedTree, unlock func()) {
	r = resolvedTree{dir: t.path(), testHook: t.testHook}
	return r, lockDirectory(r.dir)
}

// hasContent reports whether the current version has exactly the files of c, each with its link.
func (t *tree) hasContent(c *content) bool {
	r := resolvedTree{dir: t.path()}
	for _, f := range c.files {
		if !r.isCurrent(f, anyMode) {
			return false
		}
	}
	return len(r.filesOf(currentLink)) == len(c.files)
}

// replace writes the files as a new version, and switches ..data to it. First it calls check, unless that is
// nil, with a preview of the resulting directory. It calls beforePublish just before the switch. If either
// callback fails, the visible files stay unchanged.
func (t *tree) replace(c *content, check func(string) error, beforePublish func() error) error {
	if err := makeDirectories(t.path()); err != nil {
		return withRemedy(t.dir, err)
	}
	r, unlock := t.resolveAndLock()
	defer unlock()
	if err := r.checkConflicts(c.files); err != nil {
		return err
	}
	defer r.removeOtherVersions() // Remove the preview, and the new version if it wasn't published.
	if check != nil {
		preview, err := r.writePreview(c.files, t.mode)
		if err != nil {
			return withRemedy(r.join(currentLink), err)
		}
		if err := check(r.join(preview)); err != nil {
			return err
		}
	}
	version, err := r.writeVersion(c.files, t.mode)
	if err != nil {
		return withRemedy(r.join(currentLink), err)
	}
	if err := beforePublish(); err != nil {
		return err
	}
	return r.publish(version, c.files)
}

func (t *tree) ensureMode(c *content) error {
	dir := t.path()
	for _, f := range c.files {
		if err := applyMode(filepath.Join(dir, f.Path), t.mode); err != nil {
			return err
		}
	}
	return nil
}

// removeStaged removes the unpublished versions and previews that a killed agent left.
func (t *tree) removeStaged() {
	r, unlock := t.resolveAndLock()
	defer unlock()
	r.removeOtherVersions()
}

// resolvedTree is a tree's directory, with its symlinks resolved once for one operation. Its methods take
// paths relative to it.
type resolvedTree struct {
	dir      string
	testHook func()
}

func (r resolvedTree) join(paths ...string) string {
	return filepath.Join(append([]string{r.dir}, paths...)...)
}

func newTemporaryName() string { return fmt.Sprintf("..conclave-%08x", rand.Uint32()) }

// filesOf lists the files of a version.
func (r resolvedTree) filesOf(version string) (paths []string) {
	_ = fs.WalkDir(os.DirFS(r.join(version)), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

// writeVersion writes the files durably into a new hidden directory, and returns its name. An unchanged file becomes a
// hard link to the current version's file, so it is neither written nor synced again.
func (r resolvedTree) writeVersion(files []client.TreeFile, mode fs.FileMode) (string, error) {
	version, err := r.fillNewDirectory(files, func(name string, f client.TreeFile) error {
		// Some volumes have no hard links.
		if r.isCurrent(f, mode) && os.Link(r.join(currentLink, f.Path), name) == nil {
			return nil
		}
		// The new file inherits the owner of the visible file that it replaces, and without --mode its
		// permissions.
		return stage(name, f.Bytes, r.join(f.Path), mode)
	})
	if err == nil {
		r.syncDirectories(version, files)
	}
	return version, err
}

// isCurrent reports whether the program reads a file from the current version, with the same content and mode.
func (r resolvedTree) isCurrent(f client.TreeFile, mode fs.FileMode) bool {
	return r.hasLink(f.Path) && fileHas(r.join(currentLink, f.Path), f.Bytes, mode)
}

// fillNewDirectory creates a hidden directory, and returns its name. It calls create with the path of each file there.
func (r resolvedTree) fillNewDirectory(
	files []client.TreeFile, create func(name string, f client.TreeFile) error,
) (string, error) {
	top := newTemporaryName()
	if err := makeDirectories(r.join(top)); err != nil {
		return "", err
	}
	lastDir := ""
	for _, f := range files {
		r.testHook()
		name := r.join(top, f.Path)
		if dir := filepath.Dir(name); dir != lastDir {
			if err := makeDirectories(dir); err != nil {
				return "", err
			}
			lastDir = dir
		}
		if err := create(name, f); err != nil {
			return "", err
		}
	}
	return top, nil
}

// syncDirectories syncs top and each directory below it that leads to one of the files.
func (r resolvedTree) syncDirectories(top string, files []client.TreeFile) {
	synced := map[string]bool{}
	for _, f := range files {
		for path := f.Path; path != "." && !synced[filepath.Dir(path)]; path = filepath.Dir(path) {
			synced[filepath.Dir(path)] = true
			syncDirectoryOf(r.join(top, path))
		}
	}
}

// writePreview builds a hidden directory for --check that looks like the tree after the change, and returns its name.
// It has the new files, and links to the foreign files, which the new files may include. Even unchanged files are
// copies, because the check may modify them. Nothing is synced, because no program starts from a preview.
func (r resolvedTree) writePreview(files []client.TreeFile, mode fs.FileMode) (string, error) {
	preview, err := r.fillNewDirectory(files, func(name string, f client.TreeFile) error {
		return writeUnsynced(name, f.Bytes, r.join(f.Path), mode)
	})
	if err != nil {
		return "", err
	}
	return preview, r.linkForeign(preview, ".")
}

// linkForeign links the foreign files under dir into the preview, recursively.
func (r resolvedTree) linkForeign(preview, dir string) error {
	entries, err := os.ReadDir(r.join(dir))
	if err != nil {
		return err
	}
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		switch previewPath := r.join(preview, path); {
		case path == currentLink || temporaryName.MatchString(path) || r.hasLink(path):
			// Skip the agent's own entries.
		case entry.IsDir() && (isDirectory(previewPath) || isDirectory(r.join(currentLink, path))):
			// The new or current version has this directory too, so it may mix the agent's files with foreign
			// ones.
			err = r.linkForeign(preview, path)
		case !exists(previewPath):
			// Link a foreign file or a wholly foreign directory, unless a new file takes its name.
			if err = makeDirectories(filepath.Dir(previewPath)); err == nil {
				err = os.Symlink(r.join(path), previewPath)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func isDirectory(name string) bool {
	info, err := os.Lstat(name)
	return err == nil && info.IsDir()
}
