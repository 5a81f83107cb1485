package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file manages the symlinks of --to-dir. A version is a hidden directory with one complete set of files,
// and the link ..data names the current version. Each visible file is a link through it, such as app.conf ->
// ..data/app.conf. So replacing ..data changes all files at once.

// linkTarget returns the target of a file's symlink. It is relative, so the directory can be mounted anywhere.
func linkTarget(path string) string {
	return strings.Repeat("../", strings.Count(path, "/")) + currentLink + "/" + path
}

// hasLink reports whether path is one of the agent's symlinks into ..data.
func (r resolvedTree) hasLink(path string) bool {
	text, _ := os.Readlink(r.join(path))
	return text == linkTarget(path)
}

// checkConflicts returns an error if another program owns ..data, or has a file where the new files need a
// directory, or a directory where they need a file.
func (r resolvedTree) checkConflicts(files []client.TreeFile) error {
	version, _ := os.Readlink(r.join(currentLink))
	if exists(r.join(currentLink)) && !temporaryName.MatchString(version) {
		return fmt.Errorf("%s belongs to another program, such as the kubelet; choose another --to-dir", r.join(currentLink))
	}
	isChecked := map[string]bool{".": true}
	for _, f := range files {
		for dir := filepath.Dir(f.Path); !isChecked[dir]; dir = filepath.Dir(dir) {
			isChecked[dir] = true
			if exists(r.join(dir)) && !isDirectory(r.join(dir)) && !r.hasLink(dir) {
				return fmt.Errorf("%s is a file or a link, but %q needs a directory there; remove it, or rename the key",
					r.join(dir), f.Path)
			}
		}
		if !isDirectory(r.join(f.Path)) {
			continue
		}
		// A directory may become a file only if it holds the agent's links and nothing else.
		below := r.filesOf(f.Path)
		isForeign := func(name string) bool { return !r.hasLink(f.Path + "/" + name) }
		if len(below) == 0 || slices.ContainsFunc(below, isForeign) {
			return fmt.Errorf("%s is a directory, but the key of that name needs a file there; remove it, or rename the key", r.join(f.Path))
		}
	}
	return nil
}

// publish links a version's files, switches ..data to that version, and removes the other versions.
func (r resolvedTree) publish(version string, files []client.TreeFile) error {
	var linkAfterSwitch []string
	for _, f := range files {
		if r.hasLink(f.Path) {
			continue
		}
		if r.changesKind(f.Path) {
			linkAfterSwitch = append(linkAfterSwitch, f.Path)
		} else if err := r.link(f.Path); err != nil {
			return withRemedy(r.join(f.Path), err)
		}
	}
	r.syncDirectories(".", files)
	if err := r.setLink(currentLink, version); err != nil {
		return withRemedy(r.join(currentLink), err)
	}
	syncDirectoryOf(r.join(currentLink))
	r.removeOtherVersions()
	for _, path := range linkAfterSwitch {
		if err := r.link(path); err != nil {
			return withRemedy(r.join(path), err)
		}
	}
	return nil
}

// changesKind reports whether a path's link must wait until the old version's links are gone,
// because a directory becomes a file or a file becomes a directory.
func (r resolvedTree) changesKind(path string) bool {
	for dir := filepath.Dir(path); dir != "."; dir = filepath.Dir(dir) {
		if r.hasLink(dir) {
			return true
		}
	}
	return isDirectory(r.join(path))
}

// link creates a file's symlink into ..data. If a regular file is already at that path, link first copies it
// into the current version, so that a program reads the same content until ..data is switched.
func (r resolvedTree) link(path string) error {
	if r.hasLink(path) {
		return nil
	}
	if err := makeDirectories(filepath.Dir(r.join(path))); err != nil {
		return err
	}
	if info, err := os.Stat(r.join(path)); err == nil && info.Mode().IsRegular() {
		if err := r.adopt(path); err != nil {
			return err
		}
	}
	return r.setLink(path, linkTarget(path))
}

// adopt copies a file that the agent didn't write into the current version. Its content
// then changes together with the other files.
func (r resolvedTree) adopt(path string) error {
	if _, err := os.Stat(r.join(currentLink)); err != nil { // There is no current version yet, so create an empty one.
		version, err := r.writeVersion(nil, 0)
		if err != nil {
			return err
		}
		if err := r.setLink(currentLink, version); err != nil {
			return err
		}
	}
	data, err := os.ReadFile(r.join(path))
	if err != nil {
		return err
	}
	r.testHook()
	name := r.join(currentLink, path)
	if err := makeDirectories(filepath.Dir(name)); err != nil {
		return err
	}
	_ = os.Remove(name) // If the removal fails, stage returns an error.
	return stage(name, data, r.join(path), 0)
}

// setLink creates or replaces a symlink atomically.
func (r resolvedTree) setLink(path, text string) error {
	r.testHook()
	// Create a new link in place. The rename below starts in the top directory, and would fail if path is in a
	// subdirectory on another volume.
	if !exists(r.join(path)) {
		return os.Symlink(text, r.join(path))
	}
	staged := r.join(newTemporaryName())
	if err := os.Symlink(text, staged); err != nil {
		return err
	}
	r.testHook()
	return os.Rename(staged, r.join(path))
}

// removeOtherVersions removes all versions but the current one, and the links of files that only they had. A version's
// directory is the only record of those links. So the links go first, and after a crash the next run can still
// find the rest. It ignores errors, which leave only hidden files and dangling links.
func (r resolvedTree) removeOtherVersions() {
	current, _ := os.Readlink(r.join(currentLink))
	entries, _ := os.ReadDir(r.dir)
	for _, entry := range entries {
		if entry.Name() == current || !temporaryName.MatchString(entry.Name()) {
			continue
		}
		if entry.IsDir() {
			for _, path := range r.filesOf(entry.Name()) {
				r.unlinkIfDead(path)
			}
		}
		r.testHook()
		_ = os.RemoveAll(r.join(entry.Name()))
	}
}

// unlinkIfDead removes the link of a file that the current version lacks, and the directories that this empties.
func (r resolvedTree) unlinkIfDead(path string) {
	info, err := os.Stat(r.join(path))
	leadsToFile := err == nil && !info.IsDir()
	if leadsToFile || !r.hasLink(path) {
		return
	}
	r.testHook()
	if err := os.Remove(r.join(path)); err != nil {
		return
	}
	for dir := filepath.Dir(path); dir != "." && isDirectory(r.join(dir)); dir = filepath.Dir(dir) {
		if err := os.Remove(r.join(dir)); err != nil { // It fails on a directory that isn't empty.
			return
		}
	}
}
