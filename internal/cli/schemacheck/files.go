package schemacheck

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

// File is a new value of a key.
type File struct {
	// Part's MediaType is empty if the source has no media type.
	document.Part
	// Name is how messages call the file, such as its path.
	Name string
	// SkipSyntax is set if --skip-syntax covers the file.
	SkipSyntax bool
}

// NewFile returns the file for an item that would be written under a prefix.
func NewFile(prefix string, item exchange.Item, skip command.SkipSyntax) File {
	file := File{
		Part:       document.Part{Key: prefix + item.Key, MediaType: item.Type, Value: item.Value},
		Name:       item.Origin,
		SkipSyntax: skip.Matches(prefix, item),
	}
	isWholeFile := strings.HasSuffix("/"+filepath.ToSlash(item.Origin), "/"+item.Key)
	if !isWholeFile { // Line numbers count from the start of the value, so name the key too.
		file.Name += fmt.Sprintf(", value of %q", item.Key)
	}
	return file
}

// TypeOver returns the media type that the file gets if it replaces a stored entry, which is nil for a new key.
func (f File) TypeOver(stored *client.Entry) string {
	if stored == nil {
		return cmp.Or(f.MediaType, exchange.GuessType(f.Key, f.Value))
	}
	return cmp.Or(f.MediaType, stored.Type)
}

// readFiles reads the stored entries of the input's keys, and fills p.files.
func (p *prediction) readFiles(ctx context.Context) error {
	keys := make([]string, len(p.in.Files))
	for i, file := range p.in.Files {
		keys[i] = file.Key
	}
	if err := p.store.read(ctx, keys); err != nil {
		return err
	}
	for _, file := range p.in.Files {
		file.MediaType = file.TypeOver(p.store.entries[file.Key])
		p.files[file.Key] = &file
	}
	return nil
}

// checkFiles checks each file alone. It returns the values to validate against their schemas.
func (p *prediction) checkFiles() []value {
	var values []value
	for _, input := range p.in.Files {
		file := p.files[input.Key]
		var stored *document.Part
		if entry := p.store.entries[file.Key]; entry != nil {
			stored = new(partOf(entry))
		}
		p.checkFile(stored, file)
		becomesBlank := stored != nil && !isBlank(stored.Value) && isBlank(file.Value)
		// Import refuses an empty file over a value, but the operator doesn't.
		if !p.in.HasManifests && command.EmptiesValue(p.store.entries[file.Key], file.Part) {
			p.add(Error, file.Key, "%s: the value would be empty, so the import needs --force; check what produced it",
				file.Name)
		} else if becomesBlank && document.FileFormat(file.Part) == "" {
			p.add(Advice, file.Key, "%s: the value would be empty; unless you meant that, check what produced the value", file.Name)
		}
		if !p.broken[file.Key] { // A violation would only repeat the syntax error.
			values = append(values, value{Part: file.Part, cause: file.Key})
		}
	}
	return values
}

// checkFile applies the node's rules to a file, and adds advice on content that programs may read differently. stored
// is nil for a new key.
func (p *prediction) checkFile(stored *document.Part, file *File) {
	p.finder.CheckFile(stored, file.Part)
	isReported := len(p.finder.Harms)+len(p.finder.Advice) > 0
	p.collect(func(harm layered.Harm) (cause, message string) { return file.Key, p.describe(harm) })
	if file.SkipSyntax {
		return
	}
	mistakes := exchange.CheckKey(p.workspace, file.Key, file.Value, file.MediaType)
	p.broken[file.Key] = len(mistakes) > 0 && p.finder.Workspace.Mistake(file.Part) != nil
	for _, mistake := range mistakes {
		if p.env.Hides(file.Key) {
			mistake = mistake.WithoutNames()
		}
		if !isReported {
			p.add(Advice, file.Key, "%s, %v", file.Name, mistake)
		}
	}
	if len(mistakes) == 0 {
		return
	}
	if note := exchange.SkipNote(file.Key, file.Value, file.MediaType); note != "" {
		p.add(Advice, file.Key, "%s %s", file.Name, note)
	}
}

func isBlank(value []byte) bool { return len(bytes.TrimSpace(value)) == 0 }

func partOf(entry *client.Entry) document.Part {
	return document.Part{Key: entry.Key, MediaType: entry.Type, Value: entry.Value}
}
