package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

// isHelmPlugin reports whether Helm 4 has started the process as the post-renderer in config/helm-plugin.
func isHelmPlugin(p command.Program, args []string) bool {
	return p.Getenv("HELM_PLUGIN_NAME") == "conclave" && slices.Contains(args, "--post-render")
}

// runHelmPlugin is like run, but passes an error message through Helm 4.
//
// Helm discards a post-renderer's standard error, and after a failure also its output. It does quote a
// document of the output that is no Kubernetes object, and then fails before it changes anything. So the
// message becomes a YAML string, and the status is 0. A comment wouldn't do: Helm would read an empty release.
// Writing to Helm's own standard error through /proc would work only on Linux, and Helm would overwrite the text
// in a redirected file.
func runHelmPlugin(ctx context.Context, p command.Program, args []string) int {
	var message strings.Builder
	p.Stderr = io.MultiWriter(p.Stderr, &message)
	status := run(ctx, p, args)
	if status == exitOK {
		return exitOK
	}
	text := "The plugin conclave failed, so Helm has changed nothing.\n" + strings.TrimSpace(message.String())
	if _, err := fmt.Fprintf(p.Stdout, "---\n|\n  %s\n", strings.ReplaceAll(text, "\n", "\n  ")); err != nil {
		return status
	}
	return exitOK
}
