package machine

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// schemaFrameFields is a frame of an attached schema.
type schemaFrameFields struct {
	Prefix     string
	Document   []byte
	Revision   uint64
	TimeMillis uint64
}

// writeSchemas writes the schemas of a namespace in order of their prefixes.
func (w *frameWriter) writeSchemas(ns *mvcc.Namespace) error {
	for _, a := range ns.Schemas {
		fields := schemaFrameFields(*a)
		if err := w.writeFrame(frameSchema, &fields); err != nil {
			return err
		}
	}
	return nil
}

// readSchemas reads a namespace's schemas. announced and revision come from the namespace's frame.
func (r *frameReader) readSchemas(c *contents, ns *mvcc.Namespace, announced, revision uint64) error {
	// revision is the schemas' last change, and is 0 exactly if there are none.
	if announced > model.MaxSchemas || (announced == 0) != (revision == 0) || revision > c.revision {
		return fmt.Errorf("%w: namespace %q has %d schemas of revision %d", model.ErrBadSnapshot, ns.Name, announced,
			revision)
	}
	ns.SchemaRevision = revision
	for range announced {
		var f schemaFrameFields
		if err := r.expect(frameSchema, &f); err != nil {
			return err
		}
		if err := logcmd.CheckSchemaTarget(ns.Name, f.Prefix, model.ConditionNone); err != nil {
			return fmt.Errorf("%w: %w", model.ErrBadSnapshot, err)
		}
		if err := logcmd.CheckSchemaBytes(f.Document); err != nil {
			return fmt.Errorf("%w: %w", model.ErrBadSnapshot, err)
		}
		n := len(ns.Schemas)
		ordered := n == 0 || f.Prefix > ns.Schemas[n-1].Prefix
		validRevision := f.Revision > 0 && f.Revision <= revision
		if !ordered || !validRevision {
			return fmt.Errorf("%w: schema %d of namespace %q and its revision %d: prefix %q of revision %d",
				model.ErrBadSnapshot, n+1, ns.Name, revision, f.Prefix, f.Revision)
		}
		a := mvcc.AttachedSchema(f)
		ns.Schemas = append(ns.Schemas, &a)
		c.schemaBytes += schemaQuotaBytes(&a)
	}
	return nil
}
