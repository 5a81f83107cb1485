package configexport

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/document"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file reads an export's source from the store, and converts it into the entries of a ConfigMap or Secret.
// The source consists of layers: a base prefix, and overlay prefixes whose keys override it. A render is the
// document into which a store node merges those layers.

// maxVariableBytes is Linux's limit for NAME=VALUE with 4 KiB pages. Beyond it,
// execve fails, and no container that uses the ConfigMap can start.
const maxVariableBytes = 128<<10 - 1

// content is an export's source at one revision.
type content struct {
	files    files
	revision uint64
	// release names the release that was read, if any.
	release string
	// channelLayers are the layers that the channel chose, or nil if the spec names them.
	channelLayers []string
	// keyCounts holds the number of keys in each layer, base first.
	keyCounts []int
	// sources are the stored keys that source.keys found.
	sources []string
	// absentLayers are the spec's prefix and overlays that have no key at all, not even a key that source.keys omits.
	absentLayers []string
	warnings     []string
}

// documentFormats maps spec.format to the format of the render, and to the default name of its entry. Formats
// without a name yield one entry for each file or variable.
var documentFormats = map[v1.ExportFormat]struct {
	format   store.Format
	fileName string
}{
	v1.ExportFiles:      {store.FormatTree, ""},
	v1.ExportTree:       {store.FormatTree, ""},
	v1.ExportTOML:       {store.FormatTOML, "config.toml"},
	v1.ExportEnv:        {store.FormatEnv, ""},
	v1.ExportJSON:       {store.FormatJSON, "config.json"},
	v1.ExportYAML:       {store.FormatYAML, "config.yaml"},
	v1.ExportProperties: {store.FormatProperties, "config.properties"},
	v1.ExportDotenv:     {store.FormatDotenv, "config.env"},
	v1.ExportEnvFile:    {store.FormatEnvFile, "config.env"},
}

func layersOf(source *v1.ExportSource) []string {
	return append([]string{source.Prefix}, source.Overlays...)
}

// layers returns the prefixes that the content merges, base first.
func (c content) layers(source *v1.ExportSource) []string {
	return layersOf(withLayers(source, c.channelLayers))
}

// namesOnlyChannel reports whether a source leaves the choice of layers to its channel.
func namesOnlyChannel(source *v1.ExportSource) bool {
	return source.Channel != "" && source.Prefix == "" && len(source.Overlays) == 0
}

// withLayers returns a copy of a source that names a channel's layers. Without layers, it returns the source.
func withLayers(source *v1.ExportSource, layers []string) *v1.ExportSource {
	if len(layers) == 0 {
		return source
	}
	named := *source
	named.Prefix = layers[0]
	named.Overlays = layers[1:]
	return &named
}

func renderOptions(spec *v1.ConfigExportSpec) store.RenderOptions {
	options := store.RenderOptions{
		ReadOptions: store.ReadOptions{Release: spec.Source.Release},
		Prefix:      spec.Source.Prefix,
		Overlays:    store.Overlay(spec.Source.Overlays...),
		Format:      documentFormats[spec.Format].format,
		Names:       store.Names(strings.ToLower(spec.Names)),
		Keys:        store.Keys(spec.Source.Keys...),
		Optional:    store.Optional(store.AnyName), // See unmatchedNameProblem.
		Profile:     spec.Source.Profile,
		Separator:   spec.Source.Separator,
		Channel:     spec.Source.Channel,
	}
	if spec.Fallback && options.Format == store.FormatTree {
		options.Format = "" // The node then uses the first source file's format, as for an agent without --format.
	}
	return options
}

// readContent makes a linearizable read of the source.
func readContent(ctx context.Context, s *configsync.Store, spec *v1.ConfigExportSpec) (content, error) {
	if spec.Format == v1.ExportFiles && len(spec.Source.Keys) == 0 {
		return readFiles(ctx, s, &spec.Source)
	}
	form, known := documentFormats[spec.Format]
	if !known {
		return content{}, configsync.Reasonf(v1.ReasonRenderFailed, "This operator doesn't know format %s. Upgrade it.",
			spec.Format)
	}
	options := renderOptions(spec)
	rendered, err := render(ctx, s, options)
	if errors.Is(err, store.CodeNotFound) && len(spec.Source.Keys) > 0 {
		// None of the named keys exists. emptyContentProblem reports that, from the empty content.
		return content{keyCounts: make([]int, 1+len(spec.Source.Overlays))}, nil
	} else if err != nil {
		return content{}, err
	}
	c := content{
		files:         files{},
		revision:      rendered.Revision,
		release:       rendered.Release,
		channelLayers: rendered.Layers,
		keyCounts:     rendered.Keys,
		sources:       rendered.Sources,
		warnings:      renderWarnings(withLayers(&spec.Source, rendered.Layers), rendered),
	}
	if c.absentLayers, err = findAbsentLayers(ctx, s, &spec.Source, c); err != nil {
		return content{}, err
	}
	switch {
	case spec.Fallback:
		c.files[v1.FallbackKey], err = encodeFallback(s, options, rendered)
	case spec.Format == v1.ExportEnv:
		c.files, err = variablesOf(rendered.Bytes)
	case form.format == store.FormatTree:
		c.files, err = filesOfTree(rendered.Bytes)
	default:
		c.files[cmp.Or(spec.FileName, form.fileName)] = string(rendered.Bytes)
	}
	return c, err
}

// findAbsentLayers returns the layers of a source that have no key in the content's revision or release. A render of
// named files counts only those files, so the function lists the keys of each layer that lacks them. Like a node, it
// ignores the layers that a release records.
func findAbsentLayers(
	ctx context.Context, s *configsync.Store, source *v1.ExportSource, c content,
) (absent []string, _ error) {
	if namesOnlyChannel(source) {
		return nil, nil
	}
	at := store.ReadOptions{Release: cmp.Or(c.release, source.Release)}
	if at.Release == "" {
		at.Revision = c.revision
	}
	for i, layer := range layersOf(source) {
		if c.keyCounts[i] > 0 {
			continue
		}
		if len(source.Keys) == 0 {
			absent = append(absent, layer)
			continue
		}
		page, err := s.List(ctx, s.Namespace, store.ListOptions{ReadOptions: at, Prefix: layer, Limit: 1})
		switch {
		case errors.Is(err, store.CodeForbidden): // The export may read only its files.
		case err != nil:
			return nil, err
		case len(page.Entries) == 0:
			absent = append(absent, layer)
		}
	}
	if len(absent) == 0 || at.Release == "" {
		return absent, nil
	}
	release, err := s.Release(ctx, s.Namespace, at.Release, store.ReleaseOptions{})
	if errors.Is(err, store.CodeForbidden) {
		return absent, nil // The export may read only some folders of the release.
	}
	if err != nil {
		return nil, err
	}
	recorded := release.Layers.List()
	return slices.DeleteFunc(absent, func(layer string) bool { return slices.Contains(recorded, layer) }), nil
}

// render has a node render the source. It rejects reserved variable names, such as LD_PRELOAD. Nodes check those
// only in the format env, so the other formats of variables need a second render.
func render(ctx context.Context, s *configsync.Store, o store.RenderOptions) (*store.Document, error) {
	rendered, err := s.Render(ctx, s.Namespace, o)
	if err != nil {
		return nil, err
	}
	// A second render must see the same keys, although a channel or the live keys may change in between.
	o = o.Pin(rendered)
	// Keys holds a count of keys for each layer: the base, and each overlay.
	if len(rendered.Keys) != 1+len(o.Overlays.Prefixes()) {
		return nil, errors.New("the reply lacks the header Conclave-Keys")
	}
	if o.Format == store.FormatDotenv || o.Format == store.FormatEnvFile {
		o.Format = store.FormatEnv
		_, err = s.Render(ctx, s.Namespace, o)
	}
	return rendered, err
}

func filesOfTree(archive []byte) (files, error) {
	tree, err := store.DecodeTree(archive)
	if err != nil {
		return nil, renderError{err}
	}
	all := files{}
	for _, file := range tree {
		all[file.Path] = string(file.Bytes)
	}
	return all, nil
}

// variablesOf converts a render in the format env into one entry for each variable.
func variablesOf(env []byte) (files, error) {
	variables, err := document.ParseEnv(env)
	if err != nil {
		return nil, renderError{err}
	}
	all := files{}
	for _, variable := range variables {
		if !utf8.ValidString(variable.Value) { // envFrom would skip binaryData.
			return nil, configsync.Reasonf(v1.ReasonRenderFailed,
				"Variable %s is not UTF-8. Correct the value, or use format Files.",
				variable.Name)
		}
		if size := len(variable.Name) + len("=") + len(variable.Value); size > maxVariableBytes {
			return nil, configsync.Reasonf(v1.ReasonRenderFailed,
				"Variable %s has %d bytes with its name, and Linux starts no program with more than %d. "+
					"Shorten the value, or use format Files.", variable.Name, size, maxVariableBytes)
		}
		all[variable.Name] = variable.Value
	}
	return all, nil
}

// renderError is a parser's or a merge's error, which may quote a value.
type renderError struct{ error }

// explainReadError converts an error of readContent into a Ready reason, hiding messages that may quote a
// sensitive value. A missing channel or release counts as an empty source, because the channel may be applied
// together with its export.
func explainReadError(err error, source *v1.ExportSource, sensitive bool) configsync.ConditionReason {
	condition := configsync.Explain(err)
	_, local := errors.AsType[renderError](err)
	switch {
	case sensitive && (local || errors.Is(err, store.CodeRenderConflict)):
		return configsync.Reasonf(v1.ReasonRenderFailed, "The keys don't render, and the cause may quote a sensitive value. "+
			"To see it, run conclave render with the options of spec.source and spec.format.")
	case local:
		return configsync.Reasonf(v1.ReasonRenderFailed, "%v", err)
	}
	if source.Channel != "" && (errors.Is(err, store.CodeNoChannel) || errors.Is(err, store.CodeNoRelease)) {
		condition.Reason = v1.ReasonSourceEmpty
	}
	return condition
}

// renderWarnings returns a render's warnings, except about missing layers and keys, which the status already
// names.
func renderWarnings(source *v1.ExportSource, rendered *store.Document) []string {
	coverage := document.Coverage{
		Prefix:   source.Prefix,
		Overlays: source.Overlays,
		Files:    source.Keys,
		Counts:   rendered.Keys,
		Sources:  rendered.Sources,
	}
	missing := coverage.Warnings()
	return slices.DeleteFunc(slices.Clone(rendered.Warnings), func(warning string) bool {
		return slices.Contains(missing, warning)
	})
}
