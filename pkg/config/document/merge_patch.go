package document

import (
	"bytes"
	"fmt"

	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/config/document/internal/plain"
)

// MergePatch applies a JSON merge patch (RFC 7396) to a JSON value and returns the new value. Numbers keep all their
// digits. The result is compact and its members are sorted, so equal documents have equal bytes.
//
// Later versions must produce the same bytes. A node turns a patch into a put of the result, and the store recognizes a
// retry by its idempotency key and the put's content. With other bytes, the store would refuse a retry after an upgrade
// as a different write that reuses the key.
//
// It returns an InvalidError if the value or the patch isn't JSON or exceeds the limits of
// documents, and ErrTooLarge if the result exceeds MaxValueBytes.
func MergePatch(value []byte, mediaType string, patch []byte) ([]byte, error) {
	if textfile.SyntaxOf(mediaType) != textfile.JSON {
		return nil, invalid("value", "a merge patch needs a JSON value, but the media type is %q", mediaType)
	}
	if err := CheckSize(patch); err != nil {
		return nil, fmt.Errorf("merge patch: %w", err)
	}
	target, err := plain.DecodeJSON(value)
	if err != nil {
		return nil, invalid("value", "%v", err)
	}
	change, err := plain.DecodeJSON(patch)
	if err != nil {
		return nil, invalid("merge patch", "%v", err)
	}
	merged, err := plain.EncodeJSON(mergePatch(target, change))
	if err != nil {
		return nil, fmt.Errorf("merge patch: %w", err)
	}
	merged = bytes.TrimSuffix(merged, []byte("\n"))
	return merged, CheckSize(merged)
}

// mergePatch implements the algorithm of RFC 7396, section 2. It may modify target. The package doesn't use
// evanphx/json-patch for this, because that library drops nulls inside arrays.
func mergePatch(target, patch any) any {
	changes, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	object, ok := target.(map[string]any)
	if !ok {
		object = map[string]any{}
	}
	for name, change := range changes {
		if change == nil {
			delete(object, name)
		} else {
			object[name] = mergePatch(object[name], change)
		}
	}
	return object
}

// MergePatch is like the function MergePatch, but first reserves its memory in the workspace.
func (w *Workspace) MergePatch(value []byte, mediaType string, patch []byte) (merged []byte, err error) {
	size := memoryToDecode(value, textfile.JSON) + memoryToDecode(patch, textfile.JSON)
	err = w.Run(size+size/2, func() error {
		merged, err = MergePatch(value, mediaType, patch)
		return err
	})
	return merged, err
}
