package config

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/document"
)

const (
	// validationAttempts is how often a write is validated and proposed when
	// schemas, or what is under an attached one, change meanwhile.
	validationAttempts = 5
	// maxOffendingKeys is how many keys an OffendingError names.
	maxOffendingKeys = 20
)

// errTooLongToValidate is an ErrOverloaded: nothing was proposed.
var errTooLongToValidate = fmt.Errorf("%w: validation timed out", ErrOverloaded)

// neverValidated is what no command's values were ever validated by.
const neverValidated = math.MaxUint64

// OffendingError names live keys whose values violate a schema that is being attached. It
// is an ErrSchema.
type OffendingError struct {
	// Keys are the first 20 or fewer in byte order, each with its first violation.
	Keys []OffendingKey
	// More reports that further keys violate the schema.
	More bool
}

// OffendingKey is a key whose value doesn't satisfy a schema.
type OffendingKey struct {
	Key string
	Violation
}

func (e *OffendingError) Error() string {
	names := make([]string, len(e.Keys))
	for i, k := range e.Keys {
		names[i] = fmt.Sprintf("%q", k.Key)
	}
	more := ""
	if e.More {
		more = " and others"
	}
	return fmt.Sprintf("%v: fix or delete these keys first: %s%s", ErrSchema, strings.Join(names, ", "), more)
}

// Is makes errors.Is(err, ErrSchema) hold.
func (e *OffendingError) Is(target error) bool { return target == ErrSchema }

// AttachSchema attaches a schema. Success means the same as for Put, and that all present
// and future values under the prefix satisfy the schema.
//
// Errors: an OffendingError if values violate it, ErrTooMany if there is no room for
// another schema, ErrSchemaRace if the values keep changing, and those of Put.
func (s *Store) AttachSchema(ctx context.Context, a AttachSchema) (Result, error) {
	command, g, err := a.command()
	if err != nil {
		return Result{}, err
	}
	schema, err := CompileSchema(a.Document)
	if err != nil {
		return Result{}, err
	}
	var known *View
	result, err := s.submit(ctx, g, command, addsData, func(v *View) (uint64, error) {
		if err := s.checkDialect(ctx, schema); err != nil {
			return 0, err
		}
		err := s.offending(ctx, schema, v.valuesSince(known, a.Namespace, a.Prefix))
		if err == nil {
			known = v
		}
		return v.Revision, err
	})
	if err != nil {
		return result, fmt.Errorf("attach a schema to %s/%s: %w", a.Namespace, a.Prefix, err)
	}
	return result, nil
}

// DetachSchema removes the schema of a prefix. Success means the same as for Put. Errors:
// ErrNotFound if there is none, and those of Put.
func (s *Store) DetachSchema(ctx context.Context, d DetachSchema) (Result, error) {
	command, g, err := d.command()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, g, command, freesSpace, nil)
	if err != nil {
		return result, fmt.Errorf("detach the schema of %s/%s: %w", d.Namespace, d.Prefix, err)
	}
	return result, nil
}

// valuesSince walks over the live entries under a prefix that aren't in an older
// view, nil for none: those are known to be good. After very many changes it
// walks over all again.
func (v *View) valuesSince(known *View, namespace, prefix string) iter.Seq[*Entry] {
	sp := v.space(namespace)
	if known == nil || known.Revision < v.Floor(namespace) {
		return func(yield func(*Entry) bool) {
			v.ascend(namespace, prefix, v.Revision, func(key string, p packedEntry) bool {
				return strings.HasPrefix(key, prefix) && yield(p.entry(key, v.journal.authors))
			})
		}
	}
	return func(yield func(*Entry) bool) {
		for key := range sp.mayDiffer(&v.journal, prefix, prefix, known.Revision, v.Revision, maxChangeSteps) {
			if e := sp.get(key); e != nil && !yield(e) {
				return
			}
		}
	}
}

// offending returns an OffendingError if any entry doesn't satisfy the schema.
func (s *Store) offending(ctx context.Context, schema *Schema, entries iter.Seq[*Entry]) error {
	var found OffendingError
	for e := range entries {
		if ctx.Err() != nil {
			return errTooLongToValidate
		}
		var wrong *SchemaError
		err := s.Workspace().Validate(schema, e.Value, document.TypeOf(e.Key, e.MediaType))
		if err == nil {
			continue
		}
		if !errors.As(err, &wrong) {
			return fmt.Errorf("key %q: %w", e.Key, err)
		}
		if len(found.Keys) == maxOffendingKeys {
			found.More = true
			break
		}
		found.Keys = append(found.Keys, OffendingKey{e.Key, wrong.Violations[0]})
	}
	if len(found.Keys) == 0 {
		return nil
	}
	return &found
}

// validate holds entries of a namespace to all schemas of a view that their keys
// begin with the prefixes of. It returns the revision of the schemas.
func (s *Store) validate(ctx context.Context, v *View, namespace string, entries iter.Seq[*Entry]) (uint64, error) {
	sp := v.space(namespace)
	if schemasOf(sp) == 0 {
		return 0, nil
	}
	for e := range entries {
		if ctx.Err() != nil {
			return 0, errTooLongToValidate
		}
		for _, a := range sp.schemas {
			if !strings.HasPrefix(e.Key, a.Prefix) {
				continue
			}
			schema, err := s.schemas.Get(SchemaID{namespace, a.Prefix, a.Revision, v.corrections}, a.Document)
			if err != nil {
				// Another release attached what this one doesn't take.
				return 0, fmt.Errorf("%w: this member can't compile the schema of prefix %q; upgrade the member or replace the schema: %w", ErrSchema, a.Prefix, err)
			}
			if err := s.Workspace().Validate(schema, e.Value, document.TypeOf(e.Key, e.MediaType)); err != nil {
				return 0, fmt.Errorf("key %q, schema of prefix %q: %w", e.Key, a.Prefix, err)
			}
		}
	}
	return sp.schemaRevision, nil
}

// validation returns what submit takes for entries that are known beforehand.
func (s *Store) validation(ctx context.Context, namespace string, entries iter.Seq[*Entry]) func(*View) (uint64, error) {
	return func(v *View) (uint64, error) { return s.validate(ctx, v, namespace, entries) }
}

// values are the entries that a put may leave.
func (p *Put) values() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		yield(&Entry{Key: p.Key, Value: p.Value, MediaType: mediaTypeOr(p.MediaType)})
	}
}

// values are the entries that a transaction may leave, whichever branch is taken.
func (t *Txn) values() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for _, branch := range [][]Operation{t.Then, t.Else} {
			for _, o := range branch {
				if o.Kind == OperationPut && !yield(&Entry{Key: o.Key, Value: o.Value, MediaType: mediaTypeOr(o.MediaType)}) {
					return
				}
			}
		}
	}
}

// values are the entries that a rollback may put back: what was changed up to the
// view. Of other keys the present value is the one to put back, which is good.
func (r *Rollback) values(v *View) iter.Seq[*Entry] {
	if r.ToRelease != "" {
		return findRelease(v.Releases(r.Namespace), r.ToRelease).valuesToRestore(v, r.Prefix)
	}
	return func(yield func(*Entry) bool) {
		if v.CheckRevisionIn(r.Namespace, r.To) != nil {
			return // The state says so, or repeats what it said.
		}
		sp := v.space(r.Namespace)
		for key := range sp.mayDiffer(&v.journal, r.Prefix, r.Prefix, r.To, v.Revision, maxChangeSteps) {
			if e := sp.at(&v.journal, key, r.To); e != nil && e.ModRevision != sp.get(key).revision() && !yield(e) {
				return
			}
		}
	}
}
