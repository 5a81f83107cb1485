package transfer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

var exportFormats = formatList{exchange.Lines, exchange.Directory, exchange.ConfigMap, exchange.ConfigSet}

type exportOptions struct {
	client.ListOptions
	namespace         string
	format, directory string
	manifest          exchange.ConfigSetOptions
}

// ExportCommand returns the export command.
func ExportCommand(env *command.Env) *cobra.Command {
	var opts exportOptions
	cmd := &cobra.Command{
		Use:   "export NAMESPACE",
		Short: "Export keys to JSON lines, a directory, a ConfigMap or a ConfigSet",
		Long: `Export the keys and values of a namespace, all at one revision. The prefix is removed
from each key up to its last slash; import --prefix adds it back. Media types are kept
in each line, in the file .conclave-types.json, or in the manifest. ConfigMap keys
cannot contain slashes; --output json prints a manifest as JSON.

A ConfigMap or ConfigSet gets the values under a sensitive prefix only with --reveal.

--timeout limits the wait for each key, not the whole export.`,
		Example: `  conclave export pay > pay.jsonl
  conclave export pay --prefix db/ --format directory --to ./db
  conclave export pay --prefix db/ --format configmap --name db | kubectl apply -f -
  conclave export pay --prefix db/ --format configset --name db --raftcluster platform/cfg > db.yaml`,
		RunE: command.RunE(env, runExport, &opts, &opts.namespace),
	}
	flags := cmd.Flags()
	flags.StringVar(&opts.Prefix, "prefix", "", "export only keys with this prefix")
	flags.StringVar(&opts.directory, "to", "", "new or empty directory for --format directory")
	flags.StringVar(&opts.manifest.Name, "name", "", "resource name for --format configmap or configset")
	flags.StringVar(&opts.manifest.Cluster, "raftcluster", "",
		"[NAMESPACE/]NAME of the RaftCluster for --format configset")
	flags.BoolVar(&env.Reveal, "reveal", false, "put the values under sensitive prefixes into a ConfigMap or ConfigSet")
	exportFormats.addFlag(cmd, &opts.format)
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	command.RevisionFlag(env, cmd, &opts.ReadOptions)
	command.ReadFlags(cmd, &opts.ReadOptions)
	return cmd
}

func runExport(ctx context.Context, env *command.Env, opts *exportOptions) error {
	format, err := exportFormats.parse(opts.format)
	if err != nil {
		return err
	}
	buffer := bufio.NewWriter(env.Stdout)
	opts.manifest.Namespace = opts.namespace
	opts.manifest.Prefix = opts.Prefix
	opts.manifest.JSON = env.Output == command.OutputJSON
	to, err := newExporter(env, format, buffer, opts.directory, opts.manifest)
	if err != nil {
		return err
	}
	c, err := env.Open()
	if err != nil {
		return err
	}
	defer c.Close()
	if err := env.CheckPrefix(ctx, c, opts.namespace, opts.Prefix, opts.ReadOptions); err != nil {
		return err
	}
	opts.Values = true
	progress := command.NewProgress(env, 0)
	count := 0
	isManifest := format == exchange.ConfigMap || format == exchange.ConfigSet
	err = env.EachEntry(ctx, c, opts.namespace, opts.ListOptions, func(e *client.Entry) error {
		// A manifest is printed only when it is complete, so a rejection prints no part of it.
		if isManifest && env.Hides(e.Key) {
			return fmt.Errorf("key %q is sensitive, and a manifest would show its value; choose a --prefix without it and keep it in a Secret, "+
				"which a ConfigSet reads through spec.secretData, or pass --reveal", e.Key)
		}
		// Remove the prefix up to its last slash: with --prefix db/u, the key db/url becomes url.
		key := e.Key[strings.LastIndexByte(opts.Prefix, '/')+1:]
		if err := to.Add(exchange.Item{Key: key, Value: e.Value, Type: e.Type, Revision: e.Revision}); err != nil {
			return err
		}
		count++
		progress.Reached(count)
		return nil
	})
	if err != nil {
		return err
	}
	if count == 0 {
		env.WarnIfEmpty(ctx, c, opts.namespace, opts.Prefix, opts.ReadOptions)
	}
	return errors.Join(closeExport(env, to), buffer.Flush())
}

// closeExport completes the output, and warns if kubectl would refuse it.
func closeExport(env *command.Env, to exchange.Writer) error {
	err := to.Close()
	if manifest, ok := to.(exchange.ManifestWriter); ok && err == nil && manifest.NeedsServerSideApply() {
		env.Warnf("the manifest exceeds the 256 KiB that client-side apply allows; use kubectl apply --server-side")
	}
	return err
}

// newExporter returns the format's writer, and refuses the flags of other formats.
func newExporter(
	env *command.Env, format exchange.Format, out io.Writer, directory string, manifest exchange.ConfigSetOptions,
) (exchange.Writer, error) {
	if (format == exchange.Directory) != (directory != "") {
		return nil, errors.New("--format directory and --to must be used together")
	}
	if format == exchange.ConfigSet {
		return exchange.NewConfigSetWriter(out, manifest)
	}
	if manifest.Cluster != "" {
		return nil, errors.New("--raftcluster needs --format configset")
	}
	if (format == exchange.ConfigMap) != (manifest.Name != "") {
		return nil, errors.New("--format configmap and --name must be used together")
	}
	ignoresOutput := (format == exchange.Directory && env.Output != command.OutputText) ||
		(format == exchange.Lines && env.Output == command.OutputYAML)
	if ignoresOutput {
		env.Warnf("--output %s has no effect with --format %s; for one document, use: %s render",
			env.Output, format, env.ProgramName())
	}
	switch format {
	case exchange.Directory:
		return exchange.NewDirectoryWriter(directory)
	case exchange.ConfigMap:
		return exchange.NewConfigMapWriter(out, manifest.Name, manifest.JSON), nil
	default:
		return exchange.NewLinesWriter(out, manifest.Namespace), nil
	}
}
