package gate

import (
	"context"
	"errors"
	"slices"

	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// The node keeps a key's type for "put --value" and for curl. A read by the client would need the permission to
// read, and would fill the audit log with refusals.

// A retry searches replayVersionsMax versions of its key, and tries up to replayTypesMax media types.
const (
	replayVersionsMax = 100
	replayTypesMax    = 4
)

// isStructured reports whether a media type is JSON or YAML.
func isStructured(mediaType string) bool { return textfile.SyntaxOf(mediaType) != textfile.Other }

// mayKeepType reports whether a put leaves its key's current media type alone. That type must be JSON or YAML. The
// put must have Prefer: keep-type, or curl's default for forms, or no type and a key that is named like the format.
func mayKeepType(put config.Put, prefersKeep bool, current string) bool {
	if !isStructured(current) {
		return false
	}
	if prefersKeep || put.MediaType == textfile.FormType {
		return true
	}
	return put.MediaType == "" && textfile.SyntaxOf(document.TypeOf(put.Key, "")) == textfile.SyntaxOf(current)
}

// ResolveMediaType returns the media type that a put stores. That is the key's current type if the put may keep it
// and the new value parses as such, and otherwise the put's own type. It needs no read permission.
//
// It reads this member's state. If that lags and the key loses its type, the write still warns of the loss.
func (c *Call) ResolveMediaType(ctx context.Context, put config.Put, prefersKeep bool) (string, error) {
	old := c.gate.store.Current().Get(put.Namespace, put.Key)
	if old == nil || !mayKeepType(put, prefersKeep, old.MediaType) {
		return put.MediaType, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.gate.options.WriteTimeout)
	defer cancel()
	if err := c.gate.EnterParser(ctx); err != nil {
		return "", err
	}
	defer c.gate.LeaveParser()
	err := c.gate.store.Workspace().CheckSyntax(document.Part{MediaType: old.MediaType, Value: put.Value})
	if _, invalid := errors.AsType[*document.DecodeError](err); invalid {
		return put.MediaType, nil
	}
	// The value parses (err is nil), or the check itself failed.
	return old.MediaType, err
}

// PutAs writes a put with the media type that ResolveMediaType has returned for it.
//
// The store recognizes a retry only if its media type is the same. The first attempt may have resolved another one,
// because the key has changed since, or because an older member took the request. So if the store refuses the
// idempotency key, PutAs tries those types. The matching one gets the first attempt's result, and writes nothing.
func (c *Call) PutAs(ctx context.Context, put config.Put, prefersKeep bool, resolved string) (config.Result, error) {
	attempt := put
	attempt.MediaType = resolved
	result, err := c.Put(ctx, attempt)
	if !errors.Is(err, config.ErrIdempotencyReused) {
		return result, err
	}
	for _, mediaType := range c.possibleTypes(put, prefersKeep) {
		if mediaType == resolved {
			continue
		}
		attempt.MediaType = mediaType
		replayed, replayErr := c.Put(ctx, attempt)
		if !errors.Is(replayErr, config.ErrIdempotencyReused) && !errors.Is(replayErr, config.ErrSchema) {
			return replayed, replayErr
		}
	}
	return result, err
}

// possibleTypes returns a put's own media type, and those that it would have kept of the key's recent versions.
func (c *Call) possibleTypes(put config.Put, prefersKeep bool) []string {
	view := c.gate.store.Current()
	types := []string{put.MediaType}
	versions := 0
	for entry := range view.History(put.Namespace, put.Key, view.Revision) {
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
