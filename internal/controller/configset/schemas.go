package configset

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file compares spec.schemas with the store. The store doesn't say who attached a schema, so
// status.schemaDigests records each schema before it is attached. A ConfigSet without either field sends no request.

// planTimeout limits planSchemas, so that the reconcile has time left to report a slow validation.
const planTimeout = 15 * time.Second

// schemaPlan is what a ConfigSet's schemas need.
type schemaPlan struct {
	// changes has the removals first, which free room for new schemas.
	changes []schemaChange
	// digests is the status.schemaDigests once the changes are made.
	digests map[string][]string
	// interimDigests also has the ConfigSet's schemas that are still to be replaced or removed.
	interimDigests map[string][]string
	// abandoned lists the prefixes of dropped schemas that the ConfigSet has no permission to remove.
	abandoned []string
}

// schemaChange attaches, replaces or removes the schema of a prefix.
type schemaChange struct {
	prefix string
	// stored is nil if the prefix has no schema, and wanted is nil if it should have none.
	stored, wanted []byte
	// warnings describes the unknown keywords of wanted.
	warnings []string
	// isForeign is set if somebody else attached stored.
	isForeign bool
	// revision is the revision of the prefix's schema, or 0 while it has none.
	revision uint64
}

func schemaDigest(text []byte) string { return fmt.Sprintf("%x", sha256.Sum256(text)) }

// isRecordedIn reports whether a status allows the changes to begin.
func (p *schemaPlan) isRecordedIn(status *v1.ConfigSetStatus) bool {
	for name, digests := range p.digests {
		if !slices.Contains(status.SchemaDigests[name], digests[0]) {
			return false
		}
	}
	return true
}

// planSchemas sets o.schemas. It sets o.dataFailure if a schema is invalid, may not be attached, or rejects a declared
// value. Call it after readPrefix.
func (o *observed) planSchemas(ctx context.Context, s *configsync.Store) error {
	if o.dataFailure.Reason != "" || o.set.Spec.ReconcilePolicy == v1.ReconcilePaused {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	o.schemas = schemaPlan{digests: map[string][]string{}, interimDigests: map[string][]string{}}
	err := o.planDroppedSchemas(ctx, s)
	if err != nil || o.set.DeletionTimestamp != nil {
		return err
	}
	declared, err := exchange.DeclareSchemas(o.set.Spec.Prefix, o.set.Spec.Schemas)
	if err != nil {
		o.dataFailure = configsync.Reasonf(v1.ReasonDataInvalid, "%v.", err)
		o.isSpecInvalid = true
	}
	for _, schema := range declared {
		err := o.planDeclaredSchema(ctx, s, schema)
		if err != nil || o.dataFailure.Reason != "" {
			return err
		}
	}
	return nil
}

// planDroppedSchemas plans the removal of the schemas that the ConfigSet has attached, and no longer declares.
func (o *observed) planDroppedSchemas(ctx context.Context, s *configsync.Store) error {
	for _, name := range slices.Sorted(maps.Keys(o.set.Status.SchemaDigests)) {
		prefix := o.set.Spec.Prefix + name
		if o.keepsSchema(prefix) {
			continue
		}
		change, err := readSchema(ctx, s, prefix)
		if err != nil {
			return err
		}
		if !o.hasAttached(name, change.stored) {
			continue
		}
		isAllowed, err := may(ctx, s, access.Schemas, prefix)
		if err != nil {
			return err
		}
		// One revert may drop both the entry and the permission. That must not block the keys, or a deletion.
		if !isAllowed {
			o.schemas.abandoned = append(o.schemas.abandoned, prefix)
			continue
		}
		o.schemas.changes = append(o.schemas.changes, change)
		o.schemas.interimDigests[name] = []string{schemaDigest(change.stored)}
	}
	return nil
}

// keepsSchema reports whether the ConfigSet declares a schema for a prefix or, if it is being deleted, a next owner
// does.
func (o *observed) keepsSchema(prefix string) bool {
	declares := func(set *v1.ConfigSet) bool {
		for name := range set.Spec.Schemas {
			if set.Spec.Prefix+exchange.SchemaPrefix(name) == prefix {
				return true
			}
		}
		return false
	}
	if o.set.DeletionTimestamp != nil {
		return slices.ContainsFunc(o.nextOwners, declares)
	}
	return declares(o.set)
}

// hasAttached reports whether the status records a stored schema under an entry's name.
func (o *observed) hasAttached(name string, stored []byte) bool {
	return slices.Contains(o.set.Status.SchemaDigests[name], schemaDigest(stored))
}

// planDeclaredSchema plans the change for one entry of spec.schemas, and validates the values under its prefix.
func (o *observed) planDeclaredSchema(ctx context.Context, s *configsync.Store, schema exchange.DeclaredSchema) error {
	// An attached schema needs the permission too. Otherwise only a rebuild would show that the rule is missing.
	isAllowed, err := may(ctx, s, access.Schemas, schema.Prefix)
	if err != nil {
		return err
	}
	if !isAllowed {
		o.dataFailure = configsync.Reasonf(v1.ReasonForbidden, "spec.schemas needs the schemas permission, so no key changes. "+
			`An admin can add this rule to store namespace %s: {who: ["configsets:%s"], may: [schemas], keys: [%q]}`,
			s.Namespace, o.set.Namespace, o.set.Spec.Prefix)
		return nil
	}
	change, err := readSchema(ctx, s, schema.Prefix)
	if err != nil {
		return err
	}
	// The status has one name for both spellings of all keys, so a change of the spelling changes nothing.
	name := exchange.SchemaPrefix(schema.Name)
	digest := schemaDigest(schema.Document)
	o.schemas.digests[name] = []string{digest}
	o.schemas.interimDigests[name] = []string{digest}
	keys := o.keysUnder(schema.Prefix)
	if bytes.Equal(change.stored, schema.Document) {
		// The store has validated the values that it has.
		keys = slices.DeleteFunc(keys, func(key string) bool { return o.upToDate[key] })
		if len(keys) > 0 {
			o.dataFailure, o.isSpecInvalid = o.validate(ctx, schema, keys)
		}
		return nil
	}
	if o.hasAttached(name, change.stored) {
		o.schemas.interimDigests[name] = []string{digest, schemaDigest(change.stored)}
	} else {
		change.isForeign = change.stored != nil
	}
	change.wanted = schema.Document
	o.dataFailure, o.isSpecInvalid = o.validate(ctx, schema, keys)
	if err := schema.CheckKeywords(change.stored); err != nil && o.dataFailure.Reason == "" && !o.mustForce() {
		o.dataFailure, o.isSpecInvalid = configsync.Reasonf(v1.ReasonDataInvalid, "%v.", err), true
	}
	if o.dataFailure.Reason == "" {
		change.warnings = schema.Warnings()
	}
	o.schemas.changes = append(o.schemas.changes, change)
	return nil
}

// readSchema returns the change that would remove the schema of a prefix.
func readSchema(ctx context.Context, s *configsync.Store, prefix string) (schemaChange, error) {
	stored, err := s.Schema(ctx, s.Namespace, prefix, store.ReadOptions{})
	if errors.Is(err, store.ErrNotFound) {
		return schemaChange{prefix: prefix}, nil
	}
	if err != nil {
		return schemaChange{}, err
	}
	return schemaChange{prefix: prefix, stored: stored.Document, revision: stored.Revision}, nil
}

// keysUnder returns the declared keys that start with a prefix, sorted.
func (o *observed) keysUnder(prefix string) []string {
	return slices.Sorted(slices.Values(o.declaredUnder([]string{prefix})))
}

// validate returns why a schema doesn't accept the declared values of keys, or the zero value. isInSpec is
// set if the cause is the schema itself or an inline value, and not a ConfigMap or Secret.
func (o *observed) validate(
	ctx context.Context, schema exchange.DeclaredSchema, keys []string,
) (_ configsync.ConditionReason, isInSpec bool) {
	compiled, err := schema.Compile()
	if err != nil {
		return configsync.Reasonf(v1.ReasonDataInvalid, "%v.", err), true
	}
	for _, key := range keys {
		if ctx.Err() != nil {
			return configsync.Reasonf(v1.ReasonTooLarge,
				"Validating the values takes over %v. Simplify spec.schemas, or split the prefix.", planTimeout), false
		}
		put := o.declared[key]
		err := exchange.ValidateDeclared(compiled, document.Part{Key: key, MediaType: put.Type, Value: put.Value})
		failure, isViolation := errors.AsType[*document.SchemaError](err)
		if !isViolation {
			continue
		}
		violation := failure.Violations[0]
		if o.sensitive.Covers(storeNamespace(o.set), key) {
			violation = violation.WithoutNames()
		}
		return o.explainTxnError(configsync.Reasonf(v1.ReasonSchemaViolation,
			"Key %q fails spec.schemas[%q] at %q: %s. Correct the value or the schema.",
			key, schema.Name, violation.InstancePointer, violation.Message)), o.isInline(key)
	}
	return configsync.ConditionReason{}, false
}

// isInline reports whether spec.data or spec.binaryData declares a key.
func (o *observed) isInline(key string) bool {
	name := strings.TrimPrefix(key, o.set.Spec.Prefix)
	_, isText := o.set.Spec.Data[name]
	_, isBinary := o.set.Spec.BinaryData[name]
	return isText || isBinary
}

// hasSchemas reports whether the store is known to have the schemas with these digests, below a ConfigSet's prefix,
// and to let the ConfigSet attach them.
func hasSchemas(ctx context.Context, s *configsync.Store, prefix string, digests map[string][]string) bool {
	for name, wanted := range digests {
		isAllowed, err := may(ctx, s, access.Schemas, prefix+name)
		if err != nil || !isAllowed {
			return false
		}
		found, err := readSchema(ctx, s, prefix+name)
		if err != nil || !slices.Contains(wanted, schemaDigest(found.stored)) {
			return false
		}
	}
	return true
}
