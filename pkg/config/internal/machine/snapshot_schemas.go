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

// schemas writes the schemas of a namespace in order of their prefixes.
func (w *frameWriter) schemas(sp *mvcc.Namespace) error {
	for _, a := range sp.Schemas {
		fields := schemaFrameFields(*a)
		if err := w.frame(frameSchema, &fields); err != nil {
			return err
		}
	}
	return nil
}

// schemas reads the schemas of a namespace that announced so many.
func (r *frameReader) schemas(c *contents, sp *mvcc.Namespace, announced, revision uint64) error {
	if announced > model.MaxSchemas || (announced == 0) != (revision == 0) || revision > c.revision {
		return fmt.Errorf("%w: namespace %q has %d schemas of revision %d", model.ErrBadSnapshot, sp.Name, announced,
			revision)
	}
	sp.SchemaRevision = revision
	for range announced {
		var f schemaFrameFields
		if err := r.expect(frameSchema, &f); err != nil {
			return err
		}
		if err := logcmd.CheckSchemaTarget(sp.Name, f.Prefix, model.ConditionNone); err != nil {
			return fmt.Errorf("%w: %w", model.ErrBadSnapshot, err)
		}
		if err := logcmd.CheckSchemaBytes(f.Document); err != nil {
			return fmt.Errorf("%w: %w", model.ErrBadSnapshot, err)
		}
		if n := len(sp.Schemas); n > 0 && f.Prefix <= sp.Schemas[n-1].Prefix || f.Revision == 0 ||
			f.Revision > revision {
			return fmt.Errorf("%w: schema %d of namespace %q and its revision %d: prefix %q of revision %d",
				model.ErrBadSnapshot, n+1, sp.Name, revision, f.Prefix, f.Revision)
		}
		a := mvcc.AttachedSchema(f)
		sp.Schemas = append(sp.Schemas, &a)
		c.schemaBytes += schemaQuotaBytes(&a)
	}
	return nil
}
