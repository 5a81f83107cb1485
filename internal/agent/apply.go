package agent

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
)

// A receivedDocument is a rendered configuration, and where it came from.
type receivedDocument struct {
	// Copy holds the document's bytes and metadata, whatever its origin.
	*client.Copy
	// origin is fromStore or fromLocal for a read of the store, and "copy" or "fallback" for a file on disk.
	origin string
	// etag is empty unless the document came from the store.
	etag string
	// candidate is set if the document belongs to a release that is still being rolled out, and may be
	// withdrawn.
	candidate bool
	// isDoubtful is set for a copy that may be from another store. It never becomes the agent's own copy.
	isDoubtful bool
}

// apply validates a document, delivers it, schedules --on-change and updates the status.
//
// save writes the copy from which the next run can start without the store. It is called after --check has
// passed, and before the program can see the document. If it were called later, a crash could leave the copy
// older than the delivered file, and the next run would undo the change.
func (a *Agent) apply(ctx context.Context, document receivedDocument, save func()) error {
	next, err := a.toContent(document.Copy)
	// Only a first start checks the flags. With a copy or an earlier document, they have proved right, and a
	// candidate must not be rejected for them.
	isFirstStart := a.currentContent == nil && !a.hasCopy
	if err == nil && isFirstStart && document.origin == fromStore && !document.candidate && a.CheckPrefixes != nil {
		err = a.CheckPrefixes(ctx)
	}
	changed := false
	if err == nil {
		changed, err = a.deliver(ctx, next, save)
	}
	if err != nil {
		return fmt.Errorf("revision %d was not applied: %w", document.Revision, err)
	}
	syntaxWarnings := a.syntaxWarnings(document.Source, next)
	if changed || a.currentContent == nil {
		a.log.Info("applied", "revision", document.Revision, "from", document.origin)
		for _, warning := range syntaxWarnings {
			a.log.Warn(warning, "revision", document.Revision)
		}
	}
	a.logWarnings(document.Copy)
	if changed || a.hasUnnotifiedChange() {
		a.scheduleNotify()
	}
	if changed {
		a.resetHealth()
	}
	// From now on, the agent's reports to the store describe the program's health with this document.
	a.tracker.Use(document.verdictDocument())
	a.currentContent = next
	a.currentDocument = document
	a.status.report("destination", nil)
	a.status.update(func() {
		a.status.From = document.origin
		a.status.Revision = document.Revision
		a.status.ReadAt = document.Time
		a.status.Candidate = document.candidate
		a.status.Sources = document.Sources
		a.status.Warnings = slices.Concat(document.Warnings, syntaxWarnings)
	})
	return nil
}

// deliver runs --check on the content, calls save if it passes, and then writes the content to the destination,
// if there is one. It reports whether the program has something new to read.
func (a *Agent) deliver(ctx context.Context, next *content, save func()) (changed bool, err error) {
	isFirst := a.currentContent == nil
	isNew := isFirst || !bytes.Equal(a.currentContent.data, next.data)
	check := a.checkFunc(ctx, next)

	switch {
	case a.destination == nil:
		// The content becomes environment variables, so there is no file to write or to pass to --check.
		if isNew && check != nil {
			if err := check(""); err != nil {
				return false, err
			}
		}
		save()
		return isNew, nil

	case a.destination.hasContent(next):
		// There is nothing to write. But another process may have put the content there, so it is still checked.
		if isNew && check != nil {
			if err := check(a.destination.path()); err != nil {
				return false, err
			}
		}
		save()
		// If the agent's first document is already in the destination, nothing has changed for the program.
		changed = isNew && !isFirst
		return changed, a.destination.ensureMode(next)

	default:
		beforePublish := func() error {
			save()
			return a.markNotifyPending()
		}
		return true, a.destination.replace(next, check, beforePublish)
	}
}

// checkFunc returns a function that runs --check on the content at a path. It returns nil without --check.
func (a *Agent) checkFunc(ctx context.Context, next *content) func(path string) error {
	if a.check == nil {
		return nil
	}
	return func(path string) error {
		if err := a.runCommand(ctx, withPath(a.check, path), next.variables); err != nil {
			return fmt.Errorf("--check: %w", err)
		}
		return nil
	}
}

// markNotifyPending creates the marker file for a pending --on-change, if the notified program outlives the agent.
func (a *Agent) markNotifyPending() error {
	if !a.notifiesExternalProgram() {
		return nil
	}
	return createMarker(a.destination.pendingMarker())
}

// hasUnnotifiedChange reports whether the marker file says that an earlier change, perhaps of the last run, still
// awaits its --on-change.
func (a *Agent) hasUnnotifiedChange() bool {
	return a.notifiesExternalProgram() && exists(a.destination.pendingMarker())
}

// withPath returns the command with each {} replaced by path.
func withPath(command []string, path string) []string {
	words := make([]string, len(command))
	for i, word := range command {
		words[i] = strings.ReplaceAll(word, "{}", path)
	}
	return words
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
