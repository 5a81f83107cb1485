package config

import (
	"fmt"

	"github.com/tidwall/btree"

	"github.com/conclave-dev/conclave/pkg/access"
)

// Limits of all namespaces' access documents together. The store's document
// counts against neither.
const (
	MaxAccessDocuments = 4096
	// MaxAccessBytes counts memory, which is several times the size of the JSON.
	MaxAccessBytes = 8 << 20
)

// accessSet holds the access documents by namespace. The store's is at "".
type accessSet struct {
	documents btree.Map[string, *storedAccess]
	// revision is the last change of any document.
	revision uint64
	bytes    int64
}

// accessView is a published accessSet.
type accessView struct {
	accessSet
	policy *access.Policy
}

// get returns the zero value for an absent document.
func (a *accessSet) get(namespace string) storedAccess {
	if d, ok := a.documents.Get(namespace); ok {
		return *d
	}
	return storedAccess{}
}

// set replaces a document. Nil removes it.
func (a *accessSet) set(namespace string, d *storedAccess) {
	a.bytes -= a.get(namespace).bytes
	if d == nil {
		a.documents.Delete(namespace)
		return
	}
	a.documents.Set(namespace, d)
	a.bytes += d.bytes
}

// fits reports whether the limits allow set.
func (a *accessSet) fits(namespace string, d *storedAccess) bool {
	if namespace == "" || d == nil {
		return true
	}
	others, bytes := a.documents.Len(), a.bytes
	for _, excluded := range [...]storedAccess{a.get(""), a.get(namespace)} {
		if excluded.revision != 0 {
			others, bytes = others-1, bytes-excluded.bytes
		}
	}
	return others < MaxAccessDocuments && bytes+d.bytes <= MaxAccessBytes
}

// try returns the result of a change at a revision, without making it.
func (a *accessSet) try(f *accessFields, revision, level uint64) (Result, *storedAccess) {
	result := Result{Outcome: OutcomeApplied, Revision: revision, Current: a.get(f.Namespace).revision}
	var next *storedAccess
	var err error
	if len(f.Document) > 0 {
		next, err = decodeAccess(f.Document, level)
	}
	switch {
	case err != nil:
		result.Outcome = OutcomeMalformed
	case !(Precondition{f.IfKind, f.IfRevision}).allows(result.Current):
		result.Outcome = OutcomeConflict
	case next == nil && result.Current == 0:
		result.Outcome = OutcomeNotFound
	case !a.fits(f.Namespace, next):
		result.Outcome = OutcomeAccessFull
	}
	return result, next
}

func (s *State) setAccess(f *accessFields) Result {
	result, next := s.access.try(f, s.revision, s.settings.FeatureLevel)
	if result.Outcome != OutcomeApplied {
		return result
	}
	s.note(Event{Kinds: []string{"access"}})
	s.mark()
	if next != nil {
		next.revision = s.revision
	}
	s.access.set(f.Namespace, next)
	s.access.revision, s.frozenAccess = s.revision, nil
	result.Revision = s.revision
	return result
}

// freeze builds the policy. Publish calls it only after a change.
func (a *accessSet) freeze() *accessView {
	documents := make(map[string]*access.Document, a.documents.Len())
	a.documents.Scan(func(namespace string, d *storedAccess) bool {
		documents[namespace] = d.document
		return true
	})
	return &accessView{accessSet{*a.documents.Copy(), a.revision, a.bytes}, access.NewPolicy(documents)}
}

// announceAccess wakes the callers of AccessChanged. It follows the view's publication.
func (s *State) announceAccess() {
	if old := s.accessChanged.Swap(new(make(chan struct{}))); old != nil {
		close(*old)
	}
}

// accessFrameFields is the frame of an access document.
type accessFrameFields struct {
	Namespace string
	Revision  uint64
	Document  []byte
}

func (s *Snapshot) writeAccess(out *frameWriter) error {
	a := s.view.access
	err := out.frame(frameSection, &sectionFields{Frames: uint64(a.documents.Len()), Revision: a.revision})
	if err != nil {
		return err
	}
	a.documents.Scan(func(namespace string, d *storedAccess) bool {
		err = out.frame(frameAccess, &accessFrameFields{namespace, d.revision, []byte(d.encoded)})
		return err == nil
	})
	return err
}

func (r *frameReader) access(c *contents, section sectionFields) error {
	c.access.revision = section.Revision
	for range section.Frames {
		var f accessFrameFields
		if err := r.expect(frameAccess, &f); err != nil {
			return err
		}
		d, err := decodeAccess(f.Document, c.settings.FeatureLevel)
		if err == nil && f.Namespace != "" {
			err = CheckNamespace(f.Namespace)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrBadSnapshot, err)
		}
		last, _, follows := c.access.documents.Max()
		if follows && f.Namespace <= last || f.Revision == 0 || f.Revision > section.Revision || !c.access.fits(f.Namespace, d) {
			return fmt.Errorf("%w: the access document of %q, revision %d of %d, is out of order or over the limits",
				ErrBadSnapshot, f.Namespace, f.Revision, section.Revision)
		}
		d.revision = f.Revision
		c.access.set(f.Namespace, d)
	}
	return nil
}

// accessDocuments hashes the documents. The cursor's at is 1 after the first.
func (b *scrubber) accessDocuments() {
	from := b.scrub.namespace
	if b.scrub.at != 0 {
		from += "\x00"
	}
	b.numbers(b.access.revision, uint64(b.access.bytes))
	b.access.documents.Ascend(from, func(namespace string, d *storedAccess) bool {
		b.numbers(d.revision)
		b.texts(namespace, d.encoded)
		return b.took(scrubCursor{namespace: namespace, at: 1}, len(d.encoded))
	})
}
