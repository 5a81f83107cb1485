package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/client"
)

// shownDocument is a document as programs read it.
type shownDocument struct {
	Type   string  `json:"type"`
	ETag   string  `json:"etag"`
	Text   *string `json:"text,omitempty"`
	Base64 []byte  `json:"base64,omitempty"`
}

const renderHelp = `Print the keys under a prefix as one document, with the prefix removed from their names.
Choose --format by the program that reads the document:

  json, yaml   keys nested at their slashes
  env          POSIX shells
  dotenv       Node.js and Docker Compose
  env-file     docker run --env-file and kubectl --from-env-file; no quotes
  properties   Java; slashes become dots

Each --overlay is merged over the prefix by JSON merge patch: later ones win, objects
merge, and a JSON or YAML null deletes.

If the format can't represent a value, the command fails and names the key. --output json
or yaml wraps the document in an object with its media type and ETag.`

// renderCommand prints a prefix as one document.
func (s *session) renderCommand() *cobra.Command {
	var options client.RenderOptions
	var overlays []string
	var explain bool
	cmd := &cobra.Command{
		Use:   "render NAMESPACE",
		Short: "Print the keys under a prefix as one document",
		Long:  renderHelp,
		Example: `  conclave render pay --prefix api/ --format yaml > api.new && mv api.new api.yaml
  conclave render pay --prefix api/ --format dotenv > .env && node --env-file=.env app.js
  conclave render pay --prefix base/ --overlay prod/ --overlay prod-eu/ --explain
  vars=$(conclave render pay --prefix api/ --format env) || exit; set -a; eval "$vars"; set +a`,
		Args:              asUsed,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Contains([]client.Format{client.FormatJSON, client.FormatYAML, client.FormatProperties}, options.Format) {
				s.warnIgnored(cmd, "it applies only to --format env, dotenv and env-file", "names")
				options.Names = ""
			}
			ctx, cancel, c, err := s.connect(cmd)
			if err != nil {
				return err
			}
			defer cancel()
			options.Overlays = client.Overlay(overlays...)
			if explain {
				return s.explainDocument(ctx, c, args[0], options)
			}
			return s.printDocument(ctx, c, args[0], options)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&options.Prefix, "prefix", "", "only keys with this prefix")
	flags.StringVar((*string)(&options.Format), "format", string(client.FormatJSON), "json, yaml, env, dotenv, env-file or properties")
	flags.StringVar((*string)(&options.Names), "names", "", "letter case of variable names: upper (default) or keep")
	flags.StringArrayVar(&overlays, "overlay", nil, "merge this prefix over the earlier ones; repeat for up to 8")
	flags.BoolVar(&explain, "explain", false, "print the key, revision and author of each field instead")
	complete(cmd, "overlay", s.completePrefix)
	complete(cmd, "names", cobra.FixedCompletions([]string{"upper", "keep"}, cobra.ShellCompDirectiveNoFileComp))
	complete(cmd, "prefix", s.completePrefix)
	complete(cmd, "format", cobra.FixedCompletions(
		[]string{"json", "yaml", "env", "dotenv", "env-file", "properties"}, cobra.ShellCompDirectiveNoFileComp))
	revisionFlag(cmd, &options.ReadOptions)
	readFlags(cmd, &options.ReadOptions)
	return cmd
}

func (s *session) printDocument(ctx context.Context, c *client.Client, namespace string, o client.RenderOptions) error {
	document, err := c.Render(ctx, namespace, o)
	if s.warnLayers(ctx, c, namespace, o, err); err != nil {
		return trimConflict(err)
	}
	shown := shownDocument{Type: document.Type, ETag: document.ETag}
	if utf8.Valid(document.Bytes) {
		text := string(document.Bytes)
		shown.Text = &text
	} else {
		shown.Base64 = document.Bytes
	}
	return s.show(shown, func() error {
		_, err := s.out.Write(document.Bytes)
		return err
	})
}

func (s *session) explainDocument(ctx context.Context, c *client.Client, namespace string, o client.RenderOptions) error {
	fields, err := c.Explain(ctx, namespace, o)
	if s.warnLayers(ctx, c, namespace, o, err); err != nil {
		return trimConflict(err)
	}
	return s.show(map[string]any{"fields": fields}, func() error {
		table := newTable(s.out)
		_, _ = fmt.Fprintln(table, "FIELD\tKEY\tREVISION\tBY") // Flush reports the error.
		for _, f := range fields {
			if strings.ContainsFunc(f.Field, func(r rune) bool { return !strconv.IsPrint(r) }) {
				f.Field = strconv.Quote(f.Field)
			}
			if f.Deleted {
				f.Field += " (deleted)"
			}
			_, _ = fmt.Fprintf(table, "%s\t%s\t%d\t%s\n", f.Field, f.Key, f.Revision, cmp.Or(f.By, "-"))
		}
		return table.Flush()
	})
}

// warnLayers warns about mistyped prefixes, unless the render failed for another cause.
func (s *session) warnLayers(ctx context.Context, c *client.Client, namespace string, o client.RenderOptions, err error) {
	if err != nil && !errors.Is(err, client.CodeRenderConflict) {
		return
	}
	for _, prefix := range append([]string{o.Prefix}, o.Overlays.Prefixes()...) {
		s.warnPrefix(ctx, c, namespace, prefix, o.ReadOptions)
	}
}

// trimConflict removes the parts of a conflict's detail that its title and the advice repeat.
func trimConflict(err error) error {
	if failure := (*client.Error)(nil); errors.As(err, &failure) && failure.Code == client.CodeRenderConflict {
		failure.Detail = strings.TrimPrefix(failure.Detail, "can't be rendered: ")
		failure.Detail = strings.TrimSuffix(failure.Detail, ". Fix or rename the keys, or change prefix or format.")
	}
	return err
}
