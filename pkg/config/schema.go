package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/document"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

const (
	// MaxSchemaBytes is the size of the largest schema.
	MaxSchemaBytes = model.MaxSchemaBytes // 256 << 10
	// MaxSchemas is how many schemas a namespace may have.
	MaxSchemas = model.MaxSchemas // 256
)

// AttachedSchema is a schema that applies under a prefix. It is read-only.
//
// Document is its source. It was attached to Prefix at Revision and TimeMillis.
type AttachedSchema = mvcc.AttachedSchema

// AttachSchema attaches a schema to a prefix of a namespace, and replaces that prefix's
// previous schema. A key must satisfy the schemas of all its prefixes.
type AttachSchema struct {
	Namespace string
	// Prefix may be empty, for the whole namespace.
	Prefix string
	// Document is the schema as CompileSchema takes it.
	Document []byte
	// If is a precondition on the revision of the prefix's schema, which is 0 if there is
	// none. A failed one gives ErrConflict.
	If Precondition
	// Idempotency is as in Put.
	Idempotency string
}

// DetachSchema removes the schema of a prefix.
type DetachSchema struct {
	Namespace string
	Prefix    string
	// If is as in AttachSchema. It is checked first, even if there is no schema.
	If Precondition
	// Idempotency is as in Put.
	Idempotency string
}

// Encode checks the schema and returns the command. It validates no values, so the command
// succeeds only if the prefix has no keys. Its error is an InvalidError.
func (a *AttachSchema) Encode() ([]byte, error) {
	if _, err := CompileSchema(a.Document); err != nil {
		return nil, err
	}
	return logcmd.EncodeWithMeta(a.command())
}

func (a *AttachSchema) command() ([]byte, logcmd.WriteMeta, error) {
	fields := logcmd.AttachSchema{
		Namespace: a.Namespace, Prefix: a.Prefix, Document: a.Document, IfKind: model.KindOf(a.If),
		IfRevision: model.OperandOf(a.If),
	}
	if err := fields.Check(); err != nil {
		return nil, logcmd.WriteMeta{}, err
	}
	command, err := logcmd.Encode(logcmd.KindAttachSchema, &fields, len(a.Prefix)+len(a.Document))
	return command, logcmd.NewWriteMeta(a.Namespace, a.Idempotency, logcmd.KindAttachSchema, &fields), err
}

// Encode checks the request and returns the command. Its error is an InvalidError.
func (d *DetachSchema) Encode() ([]byte, error) { return logcmd.EncodeWithMeta(d.command()) }

func (d *DetachSchema) command() ([]byte, logcmd.WriteMeta, error) {
	fields := logcmd.DetachSchema{
		Namespace: d.Namespace, Prefix: d.Prefix, IfKind: model.KindOf(d.If), IfRevision: model.OperandOf(d.If),
	}
	if err := fields.Check(); err != nil {
		return nil, logcmd.WriteMeta{}, err
	}
	command, err := logcmd.Encode(logcmd.KindDetachSchema, &fields, len(d.Prefix))
	return command, logcmd.NewWriteMeta(d.Namespace, d.Idempotency, logcmd.KindDetachSchema, &fields), err
}

const (
	// validationAttempts limits the attempts of a write whose validation is outdated by a concurrent change of
	// schemas or values.
	validationAttempts = 5
	// maxOffendingKeys is how many keys an OffendingError names.
	maxOffendingKeys = 20
)

// errTooLongToValidate is an ErrOverloaded: nothing was proposed.
var errTooLongToValidate = fmt.Errorf("%w: validation timed out", ErrOverloaded)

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
// Errors: an OffendingError if values violate it, ErrTooMany if the limits forbid
// another schema, ErrSchemaRace if the values keep changing, and the errors of Put.
func (s *Store) AttachSchema(ctx context.Context, a AttachSchema) (Result, error) {
	command, meta, err := a.command()
	if err != nil {
		return Result{}, err
	}
	schema, err := CompileSchema(a.Document)
	if err != nil {
		return Result{}, err
	}
	// submit calls the function before each proposal. If a value is written in between, it calls the function
	// again, which then checks only the values that changed since the view validated.
	var validated *View
	result, err := s.submit(ctx, meta, command, addsData, func(v *View) (uint64, error) {
		if err := s.checkDialect(ctx, schema); err != nil {
			return 0, err
		}
		err := s.checkExistingValues(ctx, schema, v.valuesSince(validated, a.Namespace, a.Prefix))
		if err == nil {
			validated = v
		}
		return v.Revision, err
	})
	if err != nil {
		return result, fmt.Errorf("attach a schema to %s/%s: %w", a.Namespace, a.Prefix, err)
	}
	return result, nil
}

// DetachSchema removes the schema of a prefix. Success means the same as for Put. Errors:
// ErrNotFound if there is none, and the errors of Put.
func (s *Store) DetachSchema(ctx context.Context, d DetachSchema) (Result, error) {
	command, meta, err := d.command()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, meta, command, freesSpace, nil)
	if err != nil {
		return result, fmt.Errorf("detach the schema of %s/%s: %w", d.Namespace, d.Prefix, err)
	}
	return result, nil
}

// valuesSince yields the live entries under a prefix that changed after the view validated, whose values have
// already passed. It yields all entries if validated is nil or pruned, or after very many changes.
func (v *View) valuesSince(validated *View, namespace, prefix string) iter.Seq[*Entry] {
	ns := v.namespace(namespace)
	if validated == nil || validated.Revision < v.Floor(namespace) {
		return func(yield func(*Entry) bool) {
			v.ascend(namespace, prefix, v.Revision, func(key string, p mvcc.PackedEntry) bool {
				return strings.HasPrefix(key, prefix) && yield(p.Entry(key, v.journal.Authors))
			})
		}
	}
	return func(yield func(*Entry) bool) {
		for key := range ns.DiffCandidates(&v.journal, prefix, prefix, validated.Revision, v.Revision,
			model.MaxChangeSteps) {
			if e := ns.Get(key); e != nil && !yield(e) {
				return
			}
		}
	}
}

// checkExistingValues returns an OffendingError if any entry doesn't satisfy the schema.
func (s *Store) checkExistingValues(ctx context.Context, schema *Schema, entries iter.Seq[*Entry]) error {
	var found OffendingError
	for e := range entries {
		if ctx.Err() != nil {
			return errTooLongToValidate
		}
		var schemaErr *SchemaError
		err := s.Workspace().Validate(schema, e.Value, document.TypeOf(e.Key, e.MediaType))
		if err == nil {
			continue
		}
		if !errors.As(err, &schemaErr) {
			return fmt.Errorf("key %q: %w", e.Key, err)
		}
		if len(found.Keys) == maxOffendingKeys {
			found.More = true
			break
		}
		found.Keys = append(found.Keys, OffendingKey{e.Key, schemaErr.Violations[0]})
	}
	if len(found.Keys) == 0 {
		return nil
	}
	return &found
}

// validate checks each entry against all schemas whose prefix matches its key. It returns the revision of the
// namespace's schemas.
func (s *Store) validate(ctx context.Context, v *View, namespace string, entries iter.Seq[*Entry]) (uint64, error) {
	ns := v.namespace(namespace)
	if mvcc.SchemaRevisionOf(ns) == 0 {
		return 0, nil
	}
	for e := range entries {
		if ctx.Err() != nil {
			return 0, errTooLongToValidate
		}
		for _, a := range ns.Schemas {
			if !strings.HasPrefix(e.Key, a.Prefix) {
				continue
			}
			schema, err := s.schemas.Get(SchemaID{namespace, a.Prefix, a.Revision, v.corrections}, a.Document)
			if err != nil {
				// A member of another release attached a schema that this release can't compile.
				return 0, fmt.Errorf("%w: this member can't compile the schema of prefix %q; upgrade the member or replace the schema: %w",
					ErrSchema, a.Prefix, err)
			}
			if err := s.Workspace().Validate(schema, e.Value, document.TypeOf(e.Key, e.MediaType)); err != nil {
				return 0, fmt.Errorf("key %q, schema of prefix %q: %w", e.Key, a.Prefix, err)
			}
		}
	}
	return ns.SchemaRevision, nil
}

// validatorFor returns submit's validate function for entries that don't depend on the view.
func (s *Store) validatorFor(
	ctx context.Context, namespace string, entries iter.Seq[*Entry],
) func(*View) (uint64, error) {
	return func(v *View) (uint64, error) { return s.validate(ctx, v, namespace, entries) }
}

// values yields the entry that the put would write.
func (p *Put) values() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		yield(&Entry{Key: p.Key, Value: p.Value, MediaType: mediaTypeOrDefault(p.MediaType)})
	}
}

// values yields the entries that either branch of the transaction would write.
func (t *Txn) values() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for _, branch := range [][]Operation{t.Then, t.Else} {
			for _, o := range branch {
				if o.Kind == OperationPut &&
					!yield(&Entry{Key: o.Key, Value: o.Value, MediaType: mediaTypeOrDefault(o.MediaType)}) {
					return
				}
			}
		}
	}
}

// values yields the entries that the rollback would restore and that have changed as of v. The other keys still
// have the value to restore, which is already valid.
func (r *Rollback) values(v *View) iter.Seq[*Entry] {
	if r.ToRelease != "" {
		return valuesToRestore(mvcc.FindRelease(v.Releases(r.Namespace), r.ToRelease), v, r.Prefix)
	}
	return func(yield func(*Entry) bool) {
		if v.CheckRevisionIn(r.Namespace, r.To) != nil {
			return // Apply reports the error, or returns a retry's stored result.
		}
		ns := v.namespace(r.Namespace)
		for key := range ns.DiffCandidates(&v.journal, r.Prefix, r.Prefix, r.To, v.Revision, model.MaxChangeSteps) {
			if e := ns.At(&v.journal, key, r.To); e != nil && e.ModRevision != model.ModRevisionOf(ns.Get(key)) &&
				!yield(e) {
				return
			}
		}
	}
}

// SchemaRevision returns the last change of a namespace's schemas, or 0. A view of a
// release has the schemas of the view that it came from.
func (v *View) SchemaRevision(namespace string) uint64 {
	return mvcc.SchemaRevisionOf(cmp.Or(v.unpinned, v).namespace(namespace))
}

// SchemasOf returns the schemas with which a render validates merged values, or nil if the
// namespace has none. It skips a schema that this member can't compile.
func (s *Store) SchemasOf(v *View, namespace string) document.SchemasOf {
	ns := cmp.Or(v.unpinned, v).namespace(namespace)
	if ns == nil || len(ns.Schemas) == 0 {
		return nil
	}
	return func(key string) (schemas []*Schema) {
		for _, a := range ns.Schemas {
			if !strings.HasPrefix(key, a.Prefix) {
				continue
			}
			if schema, err := s.schemas.Get(SchemaID{namespace, a.Prefix, a.Revision, v.corrections}, a.Document); err == nil {
				schemas = append(schemas, schema)
			}
		}
		return schemas
	}
}

// OverlayFinding starts the message of a finding that depends on the value of its OtherKey.
const OverlayFinding = "with this overlay, "

// inspectOverlay warns if an overlay's value, such as prod/a, would violate the schema of its base, base/a, once
// a render merges the two; see document.BaseKey.
func (s *Store) inspectOverlay(v *View, namespace string, e *Entry, in *Inspection) {
	for _, a := range v.Schemas(namespace) {
		base := v.Get(namespace, document.BaseKey(e.Key, a.Prefix))
		if base == nil {
			continue
		}
		schema, err := s.schemas.Get(SchemaID{namespace, a.Prefix, a.Revision, v.corrections}, a.Document)
		if err != nil {
			continue
		}
		if warning := s.Workspace().CheckOverlay(partOf(base), partOf(e), schema); warning != "" {
			in.Add(Finding{
				Kind:     FindingRender,
				Warning:  true,
				Key:      e.Key,
				OtherKey: base.Key,
				Message:  OverlayFinding + warning,
			})
			return
		}
	}
}
