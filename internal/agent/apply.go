package agent

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
)

// A version is a document and where it came from: the store, a local read, the copy or the fallback.
type version struct {
	*client.Copy
	origin string
	// etag is empty unless the document came from the store.
	etag string
	// candidate is set while a rollout may still withdraw the document.
	candidate bool
}

// apply makes a document current, unless it is rejected. It calls save between the
// check and the rename, so that a crash never leaves a copy older than the file.
func (a *Agent) apply(ctx context.Context, document version, save func()) error {
	next, err := a.prepare(document)
	changed := false
	if err == nil {
		changed, err = a.deliver(ctx, next, save)
	}
	if err != nil {
		return fmt.Errorf("revision %d was not applied: %w", document.Revision, err)
	}
	syntaxWarnings := a.syntaxWarnings(document.Source, next)
	if changed || a.current == nil {
		a.log.Info("applied", "revision", document.Revision, "from", document.origin)
		for _, warning := range syntaxWarnings {
			a.log.Warn(warning, "revision", document.Revision)
		}
	}
	a.logWarnings(document.Copy)
	// The marker file means that an earlier change, perhaps of the last run, still awaits its --on-change.
	if changed || (a.notifiesExternalProgram() && exists(a.destination.marker())) {
		a.scheduleNotify()
	}
	if changed {
		a.resetHealth()
	}
	a.tracker.Use(document.verdictDocument())
	a.current = next
	a.accepted = document
	if !document.candidate {
		a.lastLayers = layersOf(document.Copy)
	}
	a.status.report("destination", nil)
	a.status.update(func() {
		a.status.From, a.status.Revision, a.status.ReadAt = document.origin, document.Revision, document.Time
		a.status.Candidate = document.candidate
		a.status.Sources, a.status.Warnings = document.Sources, slices.Concat(document.Warnings, syntaxWarnings)
	})
	return nil
}

// warningsMax limits how many warnings Warn remembers.
const warningsMax = 256

// Warn logs a warning of the store or the client, unless it has been logged before.
// It is safe for concurrent use.
func (a *Agent) Warn(warning string) {
	a.warned.Lock()
	defer a.warned.Unlock()
	if a.warned.texts[warning] {
		return
	}
	if a.warned.texts == nil || len(a.warned.texts) == warningsMax {
		a.warned.texts = map[string]bool{}
	}
	a.warned.texts[warning] = true
	a.log.Warn(warning)
}

func (a *Agent) logWarnings(document *client.Copy) {
	for _, warning := range document.Warnings {
		a.Warn(warning)
	}
}

// deliver runs --check on the content, calls save if it passes, and then writes the content to the destination,
// if there is one. It reports whether the program has something new to read.
func (a *Agent) deliver(ctx context.Context, next *content, save func()) (changed bool, err error) {
	isNew := a.current == nil || !bytes.Equal(a.current.data, next.data)
	var check func(path string) error
	if a.check != nil {
		check = func(path string) error {
			if err := a.runCommand(ctx, withPath(a.check, path), next.variables); err != nil {
				return fmt.Errorf("--check: %w", err)
			}
			return nil
		}
	}
	if a.destination != nil && !a.destination.hasContent(next) {
		return true, a.destination.replace(next, check, func() error {
			save()
			return a.markChange()
		})
	}
	path := ""
	// The destination already has the content. Another process may have written it, so it is still checked.
	if a.destination != nil {
		path = a.destination.path()
	}
	if isNew && check != nil {
		if err := check(path); err != nil {
			return false, err
		}
	}
	save()
	if a.destination == nil {
		return isNew, nil
	}
	return isNew && a.current != nil, a.destination.ensureMode(next)
}

// markChange creates the marker file for a pending --on-change, if the notified program outlives the agent.
func (a *Agent) markChange() error {
	if !a.notifiesExternalProgram() {
		return nil
	}
	return createMarker(a.destination.marker())
}

// withPath returns the command with each {} replaced by path.
func withPath(command []string, path string) []string {
	words := make([]string, len(command))
	for i, word := range command {
		words[i] = strings.ReplaceAll(word, "{}", path)
	}
	return words
}
