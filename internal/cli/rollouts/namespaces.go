package rollouts

import (
	"context"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// namespaceReader reads a listing's items from one namespace.
type namespaceReader func(ctx context.Context, c *client.Client, namespace string) error

// readNamespaces calls read for one namespace or, if only is empty, for each with its own timeout.
// A warning names the namespaces that it skips for lack of permissions.
func readNamespaces(ctx context.Context, env *command.Env, only string, read namespaceReader) error {
	first, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	if only != "" {
		return read(first, c, only)
	}
	namespaces, err := c.Namespaces(first, client.ReadOptions{})
	if err != nil {
		return err
	}
	if len(namespaces) == 0 {
		env.Warnf("the store has no namespace that you may read")
	}
	var skipped []string
	for _, usage := range namespaces {
		reading, stop := context.WithTimeout(ctx, env.Timeout)
		err := read(reading, c, usage.Namespace)
		stop()
		if command.Denied(err) {
			skipped = append(skipped, usage.Namespace)
		} else if err != nil {
			return fmt.Errorf("namespace %s: %w", usage.Namespace, err)
		}
	}
	if len(skipped) > 0 {
		env.Warnf("these namespaces are left out, because you may not read all of their keys; list each with --prefix: %s",
			strings.Join(skipped, ", "))
	}
	return nil
}

// withNamespaceColumn puts a cell before a row, unless the listing is of only one namespace.
func withNamespaceColumn(only, cell, row string) string {
	if only != "" {
		return row
	}
	return cell + "\t" + strings.ReplaceAll(row, "\n", "\n\t")
}
