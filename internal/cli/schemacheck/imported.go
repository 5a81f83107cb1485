package schemacheck

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file adds the files that ConfigSets import to the input, so that they are merged and validated like the others.
// It reads each source's stable release, because a team's change never rolls out together with a source's candidate.

// Import is an entry of a ConfigSet's spec.imports. Its Prefix starts with the ConfigSet's prefix.
type Import struct {
	exchange.DeclaredImport
	// HasSourceInInput is set if the same manifests declare the channel and its files. The store may then lack them yet.
	HasSourceInInput bool
}

// storeKeys returns the keys that the import writes.
func (i Import) storeKeys() (keys []string) {
	for _, name := range i.Keys {
		keys = append(keys, i.Prefix+name)
	}
	return keys
}

// readImports adds the imported files to the input's Files. It adds the keys that it can't read to Kept, because the
// operator would keep their stored values too.
func (p *prediction) readImports(ctx context.Context) error {
	for _, entry := range p.in.Imports {
		keys := entry.storeKeys()
		// Reading the stored copies reveals which of them are sensitive.
		if err := p.store.read(ctx, keys); err != nil {
			return err
		}
		files, err := p.readImport(ctx, entry)
		if err != nil {
			return fmt.Errorf("read the import of %s: %w", entry.Source(), err)
		}
		if len(files) == 0 {
			p.in.Kept = slices.Concat(p.in.Kept, keys)
		}
		p.in.Files = slices.Concat(p.in.Files, files)
	}
	return nil
}

// readImport returns the files of an import. If the source can't give them all, it adds a finding, and returns none.
func (p *prediction) readImport(ctx context.Context, entry Import) ([]File, error) {
	ctx, cancel := context.WithTimeout(ctx, p.env.Timeout)
	defer cancel()
	var sensitive client.Sensitive
	options := client.RenderOptions{Channel: entry.Channel, Format: client.FormatTree, Keys: client.Keys(entry.Keys...)}
	options.Optional = client.Optional(client.AnyName) // The finding below names a missing file.
	rendered, err := p.store.client.Render(client.WithSensitive(ctx, &sensitive), entry.Namespace, options)
	if err != nil {
		return nil, p.reportRefusal(entry, err)
	}
	tree, err := client.DecodeTree(rendered.Bytes)
	if err != nil {
		return nil, err
	}
	var files []File
	for _, name := range entry.Keys {
		key := entry.Prefix + name
		at := slices.IndexFunc(tree, func(f client.TreeFile) bool { return f.Path == name })
		if at < 0 {
			p.reportUnread(entry, Error, fmt.Sprintf("its stable release has no file %q; correct keys", name))
			return nil, nil
		}
		isSensitiveSource := func(source string) bool {
			return path.Base(source) == name && sensitive.Covers(entry.Namespace, source)
		}
		if slices.ContainsFunc(rendered.Sources, isSensitiveSource) && !p.env.Sensitive.Covers(p.in.Namespace, key) {
			p.add(Error, key, "file %q of %s is sensitive, but key %q is not; import it under a sensitive prefix",
				name, entry.Source(), key)
			return nil, nil
		}
		value := tree[at].Bytes
		files = append(files, File{
			Part: document.Part{Key: key, MediaType: exchange.GuessType(name, value), Value: value},
			Name: fmt.Sprintf("key %q, imported from %s", key, entry.Source()),
			// Only the source's team can correct its spelling, so that must not fail another team's pipeline.
			SkipSyntax: true,
		})
	}
	return files, nil
}

// reportRefusal adds a finding if a node refuses to render an import. It returns any other error.
func (p *prediction) reportRefusal(entry Import, err error) error {
	switch {
	case command.Denied(err): // A node also denies a misspelled channel, unless the caller may read the whole namespace.
		p.reportUnread(entry, Error, "you may not read it, or it doesn't exist; check both names, and use credentials that read its layers")
	case errors.Is(err, client.CodeNoChannel):
		p.reportUnread(entry, Error, "it doesn't exist, or has no layers; check both names")
	case errors.Is(err, client.ErrNotFound):
		p.reportUnread(entry, Error, fmt.Sprintf("its stable release has none of the files %q; correct keys", entry.Keys))
	case command.IsPermanentRejection(err):
		p.reportUnread(entry, Error, command.Message(err))
	default:
		return err
	}
	return nil
}

// reportUnread adds the finding for an import whose source doesn't give its files.
func (p *prediction) reportUnread(entry Import, severity Severity, cause string) {
	if entry.HasSourceInInput {
		p.add(Advice, entry.Prefix, "the import of %s was not checked; check again once this input has rolled out its files",
			entry.Source())
		return
	}
	p.add(severity, entry.Prefix, "the import of %s can't be read: %s", entry.Source(), cause)
}
