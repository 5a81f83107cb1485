package gate

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// KeptType returns the key's current media type if that is JSON or YAML and the put's value
// parses as it, and otherwise the put's own. It reads this member's state, and needs no right to read.
func (c *Call) KeptType(ctx context.Context, put config.Put) (string, error) {
	old := c.gate.store.Current().Get(put.Namespace, put.Key)
	if old == nil || !document.IsJSON(old.MediaType) && !document.IsYAML(old.MediaType) {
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
		return old.MediaType, err
	}
	if header := c.request.ReplyHeader; header != nil {
		header.Add("Conclave-Warning", fmt.Sprintf("the value doesn't parse as %s, so key %+.200q loses that media type; correct the value, and name the type",
			document.FileFormat(document.Part{MediaType: old.MediaType}), put.Key))
	}
	return put.MediaType, nil
}
