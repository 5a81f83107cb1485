package agent

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
)

// apply makes a document current, unless it is rejected. It calls save between the
// check and the rename, so that a crash never leaves a copy older than the file.
func (a *Agent) apply(ctx context.Context, document *client.Copy, origin string, save func()) error {
	next, err := a.prepare(document)
	changed := false
	switch {
	case err != nil:
	case a.target != nil:
		changed, err = a.replaceFile(ctx, next.data, save)
	default:
		if changed = a.current == nil || !bytes.Equal(a.current.data, next.data); changed {
			err = a.runCheck(ctx, "", next.variables)
		}
		if err == nil {
			save()
		}
	}
	if err != nil {
		return fmt.Errorf("revision %d was not applied: %w", document.Revision, err)
	}
	if changed || a.current == nil {
		a.log.Info("applied", "revision", document.Revision, "from", origin)
	}
	if a.current == nil {
		a.warnEmptyOverlays(document)
	}
	if changed || a.notifiesOthers() && a.target.hasMarker() {
		a.scheduleNotify()
	}
	a.current, a.keys = next, document.Keys
	a.status.update(func() { a.status.From, a.status.Revision, a.status.ReadAt = origin, document.Revision, document.Time })
	return nil
}

// warnEmptyOverlays only warns, because an environment may have no differences yet.
func (a *Agent) warnEmptyOverlays(document *client.Copy) {
	for i, overlay := range document.Source.Overlays {
		if layer := i + 1; layer < len(document.Keys) && document.Keys[layer] == 0 {
			a.log.Warn("an overlay matches no key; check --overlay", "overlay", overlay)
		}
	}
}

func (a *Agent) replaceFile(ctx context.Context, data []byte, save func()) (changed bool, err error) {
	if a.target.holds(data) {
		if a.current == nil || !bytes.Equal(a.current.data, data) { // Somebody else may have written it.
			if err := a.runCheck(ctx, a.target.path, nil); err != nil {
				return false, err
			}
		}
		save()
		return false, a.target.applyMode()
	}
	staged := a.target.stagedName()
	defer func() { _ = os.Remove(staged) }() // The next start removes what remains.
	if err := a.target.stage(staged, data); err != nil {
		return false, err
	}
	if err := a.runCheck(ctx, staged, nil); err != nil {
		return false, err
	}
	save()
	if a.notifiesOthers() {
		if err := createMarker(a.target.marker()); err != nil {
			return false, err
		}
	}
	defer syncDirectoryOf(a.target.path)
	return true, os.Rename(staged, a.target.path)
}

func (a *Agent) runCheck(ctx context.Context, file string, variables []string) error {
	if a.check == nil {
		return nil
	}
	if err := a.runCommand(ctx, withFile(a.check, file), variables); err != nil {
		return fmt.Errorf("--check: %w", err)
	}
	return nil
}

func withFile(command []string, file string) []string {
	words := make([]string, len(command))
	for i, word := range command {
		words[i] = strings.ReplaceAll(word, "{}", file)
	}
	return words
}
