package schemacheck

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/format/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// File is a new value of a key.
type File struct {
	// Part's MediaType is empty if the source has none.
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

// CheckSyntax returns the mistakes in a file, without a node. If isSensitive is set, they name no field.
func (f File) CheckSyntax(isSensitive bool) []Finding {
	if f.SkipSyntax {
		return nil
	}
	f.MediaType = f.TypeOver(nil)
	severity := Strict
	parseErr := new(document.Workspace).CheckFile(f.Part)
	// A merge skips an empty file, but a program that gets it as stored can't parse it as JSON.
	isEmptyJSON := document.FileFormat(f.Part) == document.JSON && document.IsEmptyFile(f.Part)
	if parseErr != nil || isEmptyJSON {
		severity = Invalid
	}

	var findings []Finding
	add := func(mistake *document.DecodeError) {
		findings = append(findings, Finding{Severity: severity, Key: f.Key, Message: f.Name + ", " + mistake.Error()})
	}
	for _, mistake := range exchange.CheckKey(f.Key, f.Value, f.MediaType) {
		if isSensitive {
			mistake = mistake.WithoutNames()
		}
		add(mistake)
	}
	if severity == Invalid && len(findings) == 0 {
		add(&document.DecodeError{Line: 1, Reason: unreadableReason(parseErr)})
	}
	if len(findings) == 0 {
		return nil
	}
	if note := exchange.SkipNote(f.Key, f.Value, f.MediaType); note != "" {
		findings = append(findings, Finding{Severity: Warning, Key: f.Key, Message: f.Name + " " + note})
	}
	return findings
}

// unreadableReason says why no reader can use a file. parseErr is nil for an empty JSON file.
func unreadableReason(parseErr error) string {
	if parseErr == nil {
		return "the file is empty, which is not JSON; write {}"
	}
	return withoutNames(parseErr).Error()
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
	for _, file := range p.in.Files {
		stored := p.store.entries[file.Key]
		file.MediaType = file.TypeOver(stored)
		for _, finding := range file.CheckSyntax(p.env.Hides(file.Key)) {
			p.add(finding.Severity, finding.Key, "%s", finding.Message)
			if finding.Severity == Invalid {
				p.broken[file.Key] = true
			}
		}
		if p.broken[file.Key] {
			continue // A violation would only repeat the syntax error.
		}
		if stored != nil && document.Empties(partOf(stored), file.Part) {
			p.add(Strict, file.Key, "%s: key %q has fields, but its new value is empty; %s",
				file.Name, file.Key, document.EmptiedRemedy)
		}
		becomesBlank := stored != nil && !isBlank(stored.Value) && isBlank(file.Value)
		if becomesBlank && document.FileFormat(file.Part) == "" {
			p.add(Warning, file.Key, "%s: the value would be empty; unless you meant that, check what produced the value", file.Name)
		}
		values = append(values, value{Part: file.Part, cause: file.Key})
	}
	return values
}

func isBlank(value []byte) bool { return len(bytes.TrimSpace(value)) == 0 }

func partOf(entry *client.Entry) document.Part {
	return document.Part{Key: entry.Key, MediaType: entry.Type, Value: entry.Value}
}
