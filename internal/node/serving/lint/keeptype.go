package lint

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/document/valuekind"
	"github.com/conclave-dev/conclave/pkg/config"
)

// The node keeps a key's type for "put --value" and for curl. A read by the client would need the permission to
// read, and would fill the audit log with denials.

// A put searches replayVersionsMax versions of its key for earlier media types. A retry tries up to replayTypesMax.
const (
	replayVersionsMax = 100
	replayTypesMax    = 4
)

// isStructured reports whether a media type is JSON or YAML.
func isStructured(mediaType string) bool { return textfile.SyntaxOf(mediaType) != textfile.Other }

// mayKeepType reports whether a put leaves its key's current media type alone. That type must be JSON, YAML or
// PlainValueType. The put must have Prefer: keep-type, or curl's default for forms, or no type and a key that is named
// like the format.
func mayKeepType(put config.Put, prefersKeep bool, current string) bool {
	if !isStructured(current) && current != document.PlainValueType {
		return false
	}
	if prefersKeep || put.MediaType == textfile.FormType {
		return true
	}
	return put.MediaType == "" && textfile.SyntaxOf(document.TypeOf(put.Key, "")) == textfile.SyntaxOf(current)
}

// MayKeepAnyType reports whether a put's media type may depend on the key's.
func MayKeepAnyType(put config.Put, prefersKeep bool) bool {
	namesOwnType := put.MediaType != "" && put.MediaType != textfile.FormType
	if namesOwnType && !prefersKeep {
		return false // mayKeepType would say the same, but only after parsing two media types.
	}
	return mayKeepType(put, prefersKeep, document.JSON.MediaType()) ||
		mayKeepType(put, prefersKeep, document.YAML.MediaType())
}

// MediaType returns the media type that a put stores. That is the key's current type if the put may keep it and that
// keeps the value's meaning, and otherwise the put's own type. That needs no read permission. A new key may take the
// type of the key that it overrides.
func (c Check) MediaType(ctx context.Context, put config.Put, prefersKeep bool) (string, error) {
	old := c.View.Get(put.Namespace, put.Key)
	if old == nil {
		old = c.baseOfSameKind(put)
	}
	if old == nil {
		return put.MediaType, nil
	}
	keeps, err := c.keepsType(ctx, put, prefersKeep, old)
	if keeps {
		return old.MediaType, nil
	}
	return put.MediaType, err
}

// baseOfSameKind returns the entry that a new key overrides, if the put's value has the same kind under that entry's
// media type, as false has over true. It returns nil for a string, and if the caller may not read the entry.
func (c Check) baseOfSameKind(put config.Put) *config.Entry {
	around := c.newSurroundings(c.View.Revision)
	base, found := writtenValue{Part: document.Part{Key: put.Key}, surroundings: around}.base()
	if !found || !c.mayRead(base.Key) {
		return nil
	}
	kind := kindOf(document.Part{MediaType: base.MediaType, Value: put.Value})
	if !kind.IsValue() || kind == valuekind.String || kind != kindOf(base) {
		return nil
	}
	return c.View.Get(put.Namespace, base.Key)
}

// keepsType reports whether a put that replaces old takes its media type.
func (c Check) keepsType(ctx context.Context, put config.Put, prefersKeep bool, old *config.Entry) (bool, error) {
	if !mayKeepType(put, prefersKeep, old.MediaType) {
		return false, nil
	}
	if c.Linter.Files.Enter(ctx, c.Namespace) != nil {
		return false, fmt.Errorf("%w: timed out waiting for the checks of other writes", config.ErrOverloaded)
	}
	defer c.Linter.Files.Leave(c.Namespace)
	value := document.Part{MediaType: old.MediaType, Value: put.Value}
	err := c.Linter.store.Workspace().CheckSyntax(value)
	if _, invalid := errors.AsType[*document.DecodeError](err); invalid {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	// The type stays even for a string if the key's name shows the format, or if a schema would refuse plain text.
	// A caller that may read the key is then warned of a changed kind.
	isNamedFile := document.FileFormat(document.Part{Key: put.Key}) != ""
	if isNamedFile || c.hasSchema(put.Key) || kindOf(partOf(old)) != valuekind.String {
		return true, nil
	}
	isCollection := kindOf(value) == valuekind.Object || kindOf(value) == valuekind.List
	return isStringAsTyped(value) || isMeantAsJSON(put.Value) || (prefersKeep && isCollection), nil
}

// isMeantAsJSON reports whether a value is null, or a JSON object or list. Unlike 1.10, those are unlikely as text.
func isMeantAsJSON(value []byte) bool {
	text := bytes.TrimSpace(value)
	isContainer := bytes.IndexAny(text, "{[") == 0 && json.Valid(text)
	return isContainer || string(text) == "null"
}

// isStringAsTyped reports whether valid JSON or YAML is a quoted string, or parses as exactly its own text. 1.10 parses
// as a number, and the YAML "a #1" as a shorter string.
func isStringAsTyped(value document.Part) bool {
	if kindOf(value) != valuekind.String {
		return false
	}
	text := bytes.TrimSpace(value.Value)
	if bytes.IndexAny(text, `"'`) == 0 {
		return true
	}
	decoded, _ := document.Decode(value.Value, value.MediaType) // kindOf has found it small enough.
	return decoded == string(text)
}

// EarlierType returns a warning if a put is stored as text, although it would have kept the media type
// that its key lost in an earlier write. So the correction of broken JSON doesn't stay a string in silence. revision
// is the put's revision.
func (c Check) EarlierType(ctx context.Context, put config.Put, prefersKeep bool, revision uint64) []Warning {
	if !MayKeepAnyType(put, prefersKeep) {
		return nil
	}
	clientDefaults := []string{textfile.FormType, "application/octet-stream", put.MediaType}
	versions := 0
	for entry := range c.View.History(put.Namespace, put.Key, revision) {
		versions++
		if entry.Deleted() || versions > replayVersionsMax {
			return nil
		}
		if !isStructured(entry.MediaType) && slices.Contains(clientDefaults, entry.MediaType) {
			continue
		}
		// The first version is the put's own. If the second has the type, the put has been warned of the loss.
		if versions <= 2 {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, warningBudget)
		keeps, _ := c.keepsType(ctx, put, prefersKeep, entry) // A busy member omits the warning.
		cancel()
		// Bare text is what a string was. But readers would get the quotes or brackets of anything else.
		isBareText := bytes.IndexAny(bytes.TrimSpace(put.Value), `"'{[`) != 0
		staysString := isBareText && kindOf(partOf(entry)) == valuekind.String
		if keeps && !staysString {
			return []Warning{{Text: fmt.Sprintf("key %+.100q %s", put.Key, lostTypeMistake("has lost", entry.MediaType))}}
		}
		break
	}
	return nil
}

// PossibleTypes returns a put's own media type, and those that it would have kept of the key's recent versions.
func (c Check) PossibleTypes(put config.Put, prefersKeep bool) []string {
	types := []string{put.MediaType}
	versions := 0
	for entry := range c.View.History(put.Namespace, put.Key, c.View.Revision) {
		if mayKeepType(put, prefersKeep, entry.MediaType) && !slices.Contains(types, entry.MediaType) {
			types = append(types, entry.MediaType)
		}
		versions++
		if versions == replayVersionsMax || len(types) == replayTypesMax {
			break
		}
	}
	return types
}
