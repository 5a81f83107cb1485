package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// This file is the part of a dry run that looks beyond the written keys. A folder is a key up to its last slash,
// and a render combines a folder's keys into one file. A valid write can break that render: the keys db and
// db/pool can't both appear in JSON, and a-b and a_b become the same variable.

// maxInspectedKeys limits the stored keys that a dry run visits for its folders' sizes and
// variable names.
const maxInspectedKeys = 2000

// folderInspection finds the renders that writes would break. It parses no stored value.
type folderInspection struct {
	view      *View
	namespace string
	workspace *document.Workspace
	writes    []mvcc.Write
	// next holds the written entries and tombstones, by key.
	next map[string]*Entry
	// visited counts the stored keys that were read, against maxInspectedKeys.
	visited int
}

// inspectFolders adds to in the findings about the folders of the written keys.
func (s *Store) inspectFolders(v *View, namespace string, writes []mvcc.Write, in *Inspection) {
	f := folderInspection{
		view:      v,
		namespace: namespace,
		workspace: s.Workspace(),
		writes:    writes,
		next:      map[string]*Entry{},
	}
	for _, w := range writes {
		f.next[w.Next.Key] = w.Next
	}
	// Each folder is checked only once, and its variable names only if the check is for a new key. So visit the
	// new keys in a first pass, and the changed keys in a second.
	checked := map[string]bool{}
	checkFolderOnce := func(w mvcc.Write) {
		if folder := folderOf(w.Next.Key); !checked[folder] {
			checked[folder] = true
			created := w.Old == nil
			f.checkFolder(w.Next.Key, created, in)
		}
	}
	for _, w := range writes {
		if w.Old == nil && !w.Next.Deleted() {
			f.checkNesting(w.Next.Key, in)
			checkFolderOnce(w)
		}
	}
	for _, w := range writes {
		if w.Old != nil && !w.Next.Deleted() {
			checkFolderOnce(w)
		}
	}
}

// exists reports whether a key is live after the writes.
func (f *folderInspection) exists(key string) bool {
	if e, written := f.next[key]; written {
		return !e.Deleted()
	}
	return f.view.namespace(f.namespace).Get(key) != nil
}

// checkNesting adds a finding if a new key would be the parent or the child of another key.
func (f *folderInspection) checkNesting(key string, in *Inspection) {
	add := func(other, leaf, below string) {
		in.Add(Finding{Kind: FindingRender, Key: key, OtherKey: other, Message: fmt.Sprintf(
			"%q would be both a value and the parent of %q; rename one of them (JSON and YAML renders of %s would fail)",
			leaf, below, describeFolder(folderOf(leaf)))})
	}
	// Look for a parent: for a/b/c, the keys a and a/b.
	for end := range len(key) {
		if key[end] == '/' && f.exists(key[:end]) {
			add(key[:end], key[:end], key)
			break
		}
	}
	// Look for a child: the first stored key under key that the writes don't delete.
	f.view.ascend(f.namespace, key+"/", f.view.Revision, func(below string, _ mvcc.PackedEntry) bool {
		if !strings.HasPrefix(below, key+"/") {
			return false
		}
		remains := f.exists(below)
		if remains {
			add(below, key, below)
		}
		return !remains
	})
}

// checkFolder checks the size of a key's folder and, if the writes create the key, the folder's variable names.
// It doesn't report a render that already fails without the writes.
func (f *folderInspection) checkFolder(key string, created bool, in *Inspection) {
	folder := folderOf(key)
	before, size, complete := f.storedNames(folder)
	if !complete {
		if created {
			in.Add(Finding{Kind: FindingUnchecked, Warning: true, Key: key, Message: fmt.Sprintf(
				"the size and variable names of %s were not checked: a dry run visits at most %d keys",
				describeFolder(folder), maxInspectedKeys)})
		}
		return
	}
	after, growth := f.namesAfterWrites(folder, before)
	if size <= MaxRenderBytes && size+growth > MaxRenderBytes {
		in.Add(Finding{Kind: FindingRender, Key: key, Message: fmt.Sprintf(
			"the values of %s would exceed %d bytes; move some to another folder (all its renders would fail)",
			describeFolder(folder), MaxRenderBytes)})
	}
	if created {
		f.checkVariableNames(folder, before, after, in)
	}
}

// namesAfterWrites returns a folder's keys after the writes, and the bytes by which its values grow.
func (f *folderInspection) namesAfterWrites(folder string, before []document.Part) (after []document.Part, growth int) {
	isWritten := func(p document.Part) bool { return f.next[p.Key] != nil }
	after = slices.DeleteFunc(slices.Clone(before), isWritten)
	for _, w := range f.writes {
		if !strings.HasPrefix(w.Next.Key, folder) {
			continue
		}
		growth += valueBytes(w.Next) - valueBytes(w.Old)
		if !w.Next.Deleted() {
			after = append(after, document.Part{Key: w.Next.Key})
		}
	}
	return after, growth
}

// checkVariableNames adds a warning if a folder's keys render as variables before the writes, but not after.
func (f *folderInspection) checkVariableNames(folder string, before, after []document.Part, in *Inspection) {
	failure := f.renderNames(after, folder)
	if failure == nil {
		return
	}
	if failedBefore := f.renderNames(before, folder) != nil; failedBefore {
		return
	}
	keys := slices.Clone(failure.Keys)
	// Of two colliding keys, the finding belongs to the written one.
	if f.next[keys[0]] == nil {
		slices.Reverse(keys)
	}
	finding := Finding{Kind: FindingRender, Warning: true, Key: keys[0], Message: fmt.Sprintf(
		"%s (env renders of %s would fail)",
		strings.TrimPrefix(failure.Error(), ErrRender.Error()+": "), describeFolder(folder))}
	if len(keys) > 1 {
		finding.OtherKey = keys[1]
	}
	in.Add(finding)
}

// storedNames returns a folder's keys without values, and the size of the values. complete is false if the dry
// run has exceeded maxInspectedKeys.
func (f *folderInspection) storedNames(folder string) (parts []document.Part, size int, complete bool) {
	complete = true
	f.view.ascend(f.namespace, folder, f.view.Revision, func(key string, p mvcc.PackedEntry) bool {
		if !strings.HasPrefix(key, folder) {
			return false
		}
		f.visited++
		complete = f.visited <= maxInspectedKeys
		stored, _ := p.Unpack()
		parts = append(parts, document.Part{Key: key})
		size += len(stored.Value)
		return complete
	})
	return parts, size, complete
}

// renderNames renders keys without values as variables, and returns the error that their names cause, or nil.
func (f *folderInspection) renderNames(parts []document.Part, folder string) *RenderError {
	_, err := f.workspace.Render(parts, document.RenderOptions{Prefix: folder, Format: document.Env})
	failure, _ := errors.AsType[*RenderError](err)
	return failure
}
