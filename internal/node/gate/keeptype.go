package gate

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// ResolveMediaType returns the media type for a put with Prefer: keep-type. That is the key's current type if it
// is JSON or YAML and the new value parses as such, and otherwise the put's own type. It reads this member's
// state, and needs no read permission.
func (c *Call) ResolveMediaType(ctx context.Context, put config.Put) (string, error) {
	old := c.gate.store.Current().Get(put.Namespace, put.Key)
	if old == nil || (!document.IsJSON(old.MediaType) && !document.IsYAML(old.MediaType)) {
		return put.MediaType, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.gate.options.WriteTimeout)
	defer cancel()
	if err := c.gate.EnterParser(ctx); err != nil {
		return "", err
	}
	defer c.gate.LeaveParser()
	err := c.gate.store.Workspace().CheckSyntax(document.Part{MediaType: old.MediaType, Value: put.Value})
	if _, invalid := errors.AsType[*document.DecodeError](err); !invalid {
		// The value parses (err is nil), or the check itself failed.
		return old.MediaType, err
	}
	if header := c.request.ReplyHeader; header != nil {
		header.Add("Conclave-Warning", fmt.Sprintf("the value doesn't parse as %s, so key %+.200q loses that media type; correct the value, and name the type",
			document.FileFormat(document.Part{MediaType: old.MediaType}), put.Key))
	}
	return put.MediaType, nil
}
