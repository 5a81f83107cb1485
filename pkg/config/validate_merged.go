package config

import (
	"cmp"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/document"
)

// SchemaRevision returns the last change of a namespace's schemas, or 0. A view of a
// release has the schemas of the view that it came from.
func (v *View) SchemaRevision(namespace string) uint64 {
	return schemasOf(cmp.Or(v.unpinned, v).space(namespace))
}

// SchemasOf returns the schemas with which a render judges merged values, or nil if the
// namespace has none. It skips a schema that this member can't compile.
func (s *Store) SchemasOf(v *View, namespace string) document.SchemasOf {
	sp := cmp.Or(v.unpinned, v).space(namespace)
	if sp == nil || len(sp.schemas) == 0 {
		return nil
	}
	return func(key string) (schemas []*Schema) {
		for _, a := range sp.schemas {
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

// inspectOverlay warns if a value would break the schema of its base; see document.BaseKey.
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
			in.Add(Finding{Kind: FindingRender, Warning: true, Key: e.Key, OtherKey: base.Key, Message: OverlayFinding + warning})
			return
		}
	}
}
