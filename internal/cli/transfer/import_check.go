package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/schemacheck"
	"github.com/conclave-dev/conclave/internal/format/exchange"
	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// This file holds the checks that "import --strict" makes before its first write, and a warning about media
// types.

// checkAll checks every value before the first write, under the media type that it will get.
// It then checks the merged documents.
func (i *importer) checkAll(ctx context.Context) error {
	changes, err := i.compare(ctx, i.source.Items)
	i.opts.strict = false // Later checks only warn, because ErrStrict promises that nothing was written.
	if err != nil {
		return err
	}
	err = i.checkMerged(ctx, changes)
	if errors.Is(err, client.CodeForbidden) || command.Denied(err) {
		return i.checkOverlaysOnNode(ctx, neededWrites(changes))
	}
	return err
}

// checkMerged returns ErrStrict if, after the import, an overlay such as prod/app.yaml merged over base/app.yaml
// would break the schema of that base. It needs to read the whole namespace, and otherwise returns
// CodeForbidden.
func (i *importer) checkMerged(ctx context.Context, changes []change) error {
	probeCtx, cancel := context.WithTimeout(ctx, i.env.Timeout)
	defer cancel()
	if !i.env.MayProbe(probeCtx, i.client, access.Need{Right: access.Read, Namespace: i.opts.namespace, Prefix: true}) {
		return client.CodeForbidden
	}
	checker, err := schemacheck.New(ctx, i.env, i.client, i.opts.namespace)
	if err != nil {
		return err
	}
	in := schemacheck.Input{Parts: map[string]document.Part{}}
	if i.opts.prune {
		in.Pruned = []string{i.opts.prefix}
	}
	for _, c := range changes {
		in.Parts[c.key] = document.Part{Key: c.key, MediaType: c.options.Type, Value: c.value}
	}
	violations, err := checker.CheckMerged(ctx, in)
	if len(violations) == 0 {
		return err
	}
	for _, violation := range violations {
		i.env.Warnf("%s", violation.Message)
	}
	return command.ErrStrict
}

// checkOverlaysOnNode replaces checkMerged for a caller that may not list the schemas. A node's
// dry run merges each overlay with its stored base, so it can't validate a new base.
func (i *importer) checkOverlaysOnNode(ctx context.Context, writes []change) (strictErr error) {
	importedBases := map[string]bool{}
	for _, c := range writes {
		if strings.Contains("/"+c.key, "/base/") {
			importedBases[c.key] = true
			i.env.WarnOnce("keys in base/ were not checked with their overlays, which needs the permission to list the namespace's schemas")
		}
	}
	for len(writes) > 0 {
		batch := nextBatch(writes, command.TxnKeysMax)
		writes = writes[len(batch):]
		checkCtx, cancel := context.WithTimeout(ctx, i.env.Timeout)
		result, err := i.client.Check(checkCtx, i.transaction(batch))
		cancel()
		if errors.Is(err, client.CodeNoEndpoint) { // These nodes apply no schema to merged values.
			return nil
		}
		if err != nil {
			return err
		}
		for _, finding := range result.Findings {
			// OtherKey is the overlay's base. If the import replaces that base, the node has merged with an
			// outdated value, so its finding doesn't count.
			if strings.HasPrefix(finding.Message, schemacheck.OverlayFinding) && !importedBases[finding.OtherKey] {
				i.env.WarnOnce(finding.String())
				strictErr = command.ErrStrict
			}
		}
	}
	return strictErr
}

// warnOfMediaType warns if a key keeps a stored media type that contradicts its name, such as text/plain for
// app.yaml.
func (i *importer) warnOfMediaType(item exchange.Item, stored *client.Entry) {
	key := i.opts.prefix + item.Key
	// There is nothing to warn of if the source sets the type, the name implies no syntax, or --skip-syntax
	// covers the key.
	if item.Type != "" || !exchange.HasSyntax(key, "") || i.opts.skip.Matches(i.opts.prefix, item) {
		return
	}
	implied := exchange.GuessType(key, item.Value)
	byName := document.FileFormat(document.Part{Key: key})
	// Accept both the type that import would give a new key, and the format that the extension stands for. The
	// two differ for .jsonc.
	acceptable := []textfile.Syntax{textfile.SyntaxOf(implied), textfile.SyntaxOf(byName.MediaType())}
	if slices.Contains(acceptable, textfile.SyntaxOf(stored.Type)) {
		return
	}
	repair := fmt.Sprintf("%s edit %s %s --type %s%s", i.env.ProgramName(), command.ShellWord(i.opts.namespace),
		command.ShellWord(key), command.ShellWord(implied), command.ConnectionFlags(i.env))
	i.env.WarnOnce(fmt.Sprintf("key %q keeps its media type %s, which doesn't match its name; to repair it, run this and close the editor: %s",
		key, stored.Type, repair))
}
