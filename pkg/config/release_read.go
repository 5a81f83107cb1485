package config

import (
	"fmt"
	"iter"
	"strings"

	"github.com/tidwall/btree"
)

// Releases returns the releases of a namespace, oldest first. The list is read-only.
func (v *View) Releases(namespace string) []*Release { return v.space(namespace).allReleases() }

// Release returns a release. Errors: ErrNoRelease and ErrInvalid.
func (v *View) Release(namespace, name string) (*Release, error) {
	if err := checkRelease(namespace, name, ""); err != nil {
		return nil, err
	}
	if r := findRelease(v.Releases(namespace), name); r != nil {
		return r, nil
	}
	return nil, fmt.Errorf("%w: %s in namespace %s", ErrNoRelease, name, namespace)
}

// AtRelease returns a view whose only keys and only revision are those of a release.
// Access rules and settings stay those of v. GetAt, Scan and References refuse
// what is outside the release. Its errors are those of Release.
func (v *View) AtRelease(namespace, name string) (*View, error) {
	r, err := v.Release(namespace, name)
	if err != nil {
		return nil, err
	}
	pinned := *v
	pinned.unpinned = v
	pinned.pinned, pinned.Revision, pinned.oldest = r, r.Revision, r.Revision
	pinned.floors, pinned.highestFloor = nil, 0
	pinned.journal = journal{authors: v.journal.authors}
	pinned.spaces = new(btree.Map[string, *space])
	pinned.spaces.Set(namespace, r.content)
	return &pinned, nil
}

// Pinned returns the release of a view from AtRelease, and otherwise nil.
func (v *View) Pinned() *Release { return v.pinned }

// forRead applies ReadOptions.Release.
func (v *View) forRead(o ReadOptions) (*View, error) {
	if o.Release == "" {
		return v, nil
	}
	v, err := v.AtRelease(o.ReleaseNamespace, o.Release)
	if err != nil {
		return nil, err
	}
	return v, v.pinned.checkRevision(o.At)
}

// checkRevision refuses a later page of a release that was deleted and made again.
func (r *Release) checkRevision(expected uint64) error {
	if expected != 0 && expected != r.Revision {
		return invalid("release", "%s is of revision %d, not %d; read it again from the start", r.Name, r.Revision, expected)
	}
	return nil
}

// checkKey refuses a key outside the release. A nil release covers everything.
func (r *Release) checkKey(namespace, key string) error {
	if r == nil || (namespace == r.content.name && r.covers(key)) {
		return nil
	}
	if r.Layers != "" {
		return invalid("release", "%q is outside release %s of namespace %s; stay within one of the release's layers",
			namespace+"/"+key, r.Name, r.content.name)
	}
	return invalid("release", "%q is outside release %s of namespace %s; stay within the release's prefix", namespace+"/"+key, r.Name, r.content.name)
}

// checkPrefix is checkKey for a prefix. It names the release's prefix or layers only to a
// caller who asked for more, and so has rights on it.
func (r *Release) checkPrefix(namespace, prefix string) error {
	err := r.checkKey(namespace, prefix)
	if err == nil || namespace != r.content.name || !strings.HasPrefix(r.Prefix, prefix) {
		return err
	}
	if r.Layers != "" {
		return invalid("release", "%s holds only the layers %q; ask for one of them at a time, instead of the prefix %q",
			r.Name, r.Layers.List(), prefix)
	}
	return invalid("release", "%s holds only the prefix %q; ask for that prefix instead of %q", r.Name, r.Prefix, prefix)
}

// side returns the keys and the revision of one side of a comparison.
func (v *View) side(namespace, prefix, release string, revision uint64) (*space, uint64, error) {
	if release == "" {
		return v.space(namespace), revision, v.CheckRevisionIn(namespace, revision)
	}
	r, err := v.Release(namespace, release)
	if err == nil {
		err = r.checkPrefix(namespace, prefix)
	}
	if err != nil {
		return nil, 0, err
	}
	return r.content, r.Revision, r.checkRevision(revision)
}

type entryTree = btree.Map[string, packedEntry]

// unionOfKeys yields each key of the trees under a prefix once, in byte order,
// starting at from.
func unionOfKeys(prefix, from string, trees ...*entryTree) iter.Seq[string] {
	return func(yield func(string) bool) {
		cursors, valid := make([]btree.MapIter[string, packedEntry], len(trees)), make([]bool, len(trees))
		for i, tree := range trees {
			cursors[i] = tree.Iter()
			valid[i] = cursors[i].Seek(max(prefix, from))
		}
		for {
			least := ""
			for i := range cursors {
				if valid[i] && (least == "" || cursors[i].Key() < least) {
					least = cursors[i].Key()
				}
			}
			if least == "" || !strings.HasPrefix(least, prefix) || !yield(least) {
				return
			}
			for i := range cursors {
				if valid[i] && cursors[i].Key() == least {
					valid[i] = cursors[i].Next()
				}
			}
		}
	}
}
