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

// readNamespaces calls read for the selected namespace. If selected is empty, it calls read for every namespace,
// each with its own timeout, and warns of the namespaces that it skips for lack of permissions.
func readNamespaces(ctx context.Context, env *command.Env, selected string, read namespaceReader) error {
	connectCtx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	if selected != "" {
		return read(connectCtx, c, selected)
	}
	namespaces, err := c.Namespaces(connectCtx, client.ReadOptions{})
	if err != nil {
		return err
	}
	if len(namespaces) == 0 {
		env.Warnf("the store has no namespace that you may read")
	}
	var skipped []string
	for _, usage := range namespaces {
		readCtx, stop := context.WithTimeout(ctx, env.Timeout)
		err := read(readCtx, c, usage.Namespace)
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

// withNamespaceColumn prepends cell to row, unless a single namespace is selected. Further lines of the row get
// an empty cell.
func withNamespaceColumn(selected, cell, row string) string {
	if selected != "" {
		return row
	}
	return cell + "\t" + strings.ReplaceAll(row, "\n", "\n\t")
}
