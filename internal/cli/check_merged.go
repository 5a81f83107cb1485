package cli

import (
	"context"
	"errors"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// warnOfOverlays warns of each key that would break the schema of its base; see document.BaseKey.
// A base that the input lacks comes from the store.
func warnOfOverlays(ctx context.Context, env *command.Env, c *client.Client, set exchange.DeclaredSet, declared map[[2]string]document.Part) error {
	schemas, err := readSchemasOf(ctx, c, set, func(key, prefix string) bool { return document.BaseKey(key, prefix) != "" })
	for _, schema := range schemas {
		for _, item := range set.Items {
			overlay := declared[[2]string{set.Namespace, set.Prefix + item.Key}]
			key := document.BaseKey(overlay.Key, schema.prefix)
			base, known := declared[[2]string{set.Namespace, key}]
			if key != "" && !known {
				entry, err := c.Get(ctx, set.Namespace, key, client.ReadOptions{})
				known = err == nil
				if known {
					base = document.Part{Key: key, MediaType: entry.Type, Value: entry.Value}
				} else if !errors.Is(err, client.ErrNotFound) && !errors.Is(err, client.CodeForbidden) {
					return err
				}
			}
			if !known {
				continue
			}
			if warning := new(document.Workspace).CheckOverlay(base, overlay, schema.Schema); warning != "" {
				env.Warnf("with the overlay %q, %s", overlay.Key, warning)
			}
		}
	}
	return err
}
