package config

import (
	"context"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/access"
)

// SensitiveLevel is the feature level that adds sensitive prefixes.
const SensitiveLevel = 5

// SetAccess replaces an access document as one revision, which changes no key.
// It needs AccessLevel, or SensitiveLevel if the document has sensitive prefixes.
type SetAccess struct {
	// Namespace is empty for the store's document. It need not have keys.
	Namespace string
	// Document is nil to remove a namespace's document. The store keeps a copy,
	// with times in UTC.
	Document *access.Document
	// If must hold of the document's revision, which is 0 while it is absent.
	If Precondition
}

// accessFields is a SetAccess in the log. Append only.
type accessFields struct {
	Namespace string
	// Document is the result of encodeAccess, or empty for a removal.
	Document   []byte
	IfKind     preconditionKind
	IfRevision uint64
}

// Encode checks the change and returns it as a command that is exempt from
// access races, like the result of View.Exempt.
func (a *SetAccess) Encode() ([]byte, error) {
	command, _, err := a.command()
	if err != nil {
		return nil, err
	}
	return permit{exempt: true}.around(command)
}

func (a *SetAccess) command() ([]byte, *accessFields, error) {
	fields := &accessFields{Namespace: a.Namespace, IfKind: a.If.kind, IfRevision: a.If.number}
	if a.Document != nil {
		if err := a.Document.Check(a.Namespace); err != nil {
			return nil, nil, invalid("access document", "%v", err)
		}
		fields.Document = encodeAccess(a.Document)
		stored, err := decodeAccess(fields.Document, FeatureLevel)
		if err != nil {
			return nil, nil, err
		}
		// In UTC, a time may fall outside the years that JSON can show.
		if err := stored.document.Check(a.Namespace); err != nil {
			return nil, nil, invalid("access document", "with its times in UTC: %v", err)
		}
	}
	if err := fields.check(); err != nil {
		return nil, nil, err
	}
	command, err := encodeCommand(kindSetAccess, fields, len(fields.Document))
	if err == nil && (a.Document == nil || len(a.Document.Sensitive) == 0) {
		command[1] = 1 // Members of 0.2.0 can read it.
	}
	return command, fields, err
}

func (f *accessFields) check() error {
	if f.Namespace != "" {
		if err := CheckNamespace(f.Namespace); err != nil {
			return err
		}
	} else if len(f.Document) == 0 {
		return invalid("access document", "the store's document can't be removed; replace it")
	}
	return checkCondition(f.IfKind)
}

// SetAccess replaces or removes an access document, also when the quota, disk or
// memory is full. After a nil error, no write takes effect that was decided by
// the replaced document. Errors: ErrNotFound, ErrAccessFull and those of Put.
func (s *Store) SetAccess(ctx context.Context, a SetAccess) (Result, error) {
	command, _, err := a.command()
	if err == nil {
		err = s.checkPeople(ctx, a.Document)
	}
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, guard{namespace: a.Namespace}, command, freesSpace, nil)
	if err != nil {
		return result, fmt.Errorf("set access of %s: %w", a.subject(), err)
	}
	return result, nil
}

// TrySetAccess is to SetAccess what TryPut is to Put.
func (s *Store) TrySetAccess(ctx context.Context, a SetAccess) (Result, error) {
	command, fields, err := a.command()
	if err == nil {
		err = s.checkPeople(ctx, a.Document)
	}
	if err != nil {
		return Result{}, err
	}
	view, _, err := s.allowedView(ctx)
	if err == nil {
		err = checkLevel(command, view.Settings.FeatureLevel)
	}
	var result Result
	if err == nil {
		result, _ = view.access.try(fields, view.Revision, view.Settings.FeatureLevel)
		err = result.Err()
	}
	if err != nil {
		return result, fmt.Errorf("dry run of set access of %s: %w", a.subject(), err)
	}
	return result, nil
}

func (a *SetAccess) subject() string {
	if a.Namespace == "" {
		return "the store"
	}
	return "namespace " + a.Namespace
}

// Access returns the policy of all access documents. It is never nil.
func (v *View) Access() *access.Policy { return v.access.policy }

// AccessDocument returns the document of a namespace, or of the store for "", and
// its revision. It returns nil and 0 if there is none. The document is read-only.
func (v *View) AccessDocument(namespace string) (*access.Document, uint64) {
	d := v.access.get(namespace)
	return d.document, d.revision
}

// Current returns the newest local view. Unlike View, it doesn't check that the
// member may serve it.
func (s *Store) Current() *View { return s.state.View() }

// AccessChanged returns a channel that the next access change or restore closes.
// To miss no change, call it before Current.
func (s *Store) AccessChanged() <-chan struct{} { return *s.state.accessChanged.Load() }
