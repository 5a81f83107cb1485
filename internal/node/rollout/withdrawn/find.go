package withdrawn

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Limits of one search for withdrawn changes.
const (
	maxRolloutEnds      = 50
	maxWithdrawnPages   = 10
	maxWithdrawnChanges = 100
	// maxChangesInWarning keeps the warning short enough for a header.
	maxChangesInWarning = 5
)

// Report lists the withdrawn or undone changes that a rollout would give to readers again.
type Report struct {
	Changes []Change `json:"changes"`
	// More is set if a limit ended the search.
	More bool `json:"more,omitempty"`
	// Warning is a sentence for people, or empty without Changes.
	Warning string `json:"warning,omitempty"`
}

// Change is a key that still has the change that Release made to it. State says how that release's
// rollout ended: "withdrawn" or "undone".
type Change struct {
	Key     string `json:"key"`
	Release string `json:"release"`
	State   string `json:"state"`
}

// Reversal is a rollout that was withdrawn or undone.
type Reversal struct {
	release, state string
	// candidate has the keys of the rollout's release.
	candidate *config.View
	// fallback has the keys of the release to which the readers returned.
	fallback *config.View
	// completedSince lists the releases whose rollouts completed later, and weren't undone. If one of them has
	// the same change, the change has since proved to work, and needs no warning.
	completedSince []*config.View
}

// Release returns the name of the release that was withdrawn or undone.
func (r *Reversal) Release() string { return r.release }

// Find returns the changes of a channel's reversals that a rollout of a release would bring back. If release is
// empty, it checks the keys at a revision, where 0 is the newest.
func Find(
	view *config.View, namespace string, channel *config.Channel, reversals []Reversal, release string, revision uint64,
) (Report, error) {
	found := Report{Changes: []Change{}}
	// Check each key in which the new content differs from the stable release.
	options := config.DiffOptions{FromRelease: channel.Stable.Name, ToRelease: release, Limit: config.MaxListLimit}
	if release == "" {
		options.To = cmp.Or(revision, view.Revision)
	}
	search := changeSearch{namespace: namespace}
	fullPages := 0
	for page, err := range rollout.DiffPages(view, namespace, &channel.Policy, options) {
		if err != nil {
			return found, err
		}
		for _, d := range page.Differences {
			for _, r := range reversals {
				if search.reintroduces(r, d) {
					found.Changes = append(found.Changes, Change{Key: d.Key, Release: r.release, State: r.state})
					break
				}
			}
		}
		if page.Next != "" {
			fullPages++
		}
		if fullPages == maxWithdrawnPages || len(found.Changes) > maxWithdrawnChanges {
			break
		}
	}
	found.More = fullPages == maxWithdrawnPages || search.exhausted() || len(found.Changes) > maxWithdrawnChanges
	found.Changes = found.Changes[:min(len(found.Changes), maxWithdrawnChanges)]
	found.Warning = found.describe(channel.Name)
	return found, nil
}

// describe returns the text of Warning.
func (w *Report) describe(channel string) string {
	if len(w.Changes) == 0 {
		return ""
	}
	var names []string
	for _, change := range w.Changes[:min(len(w.Changes), maxChangesInWarning)] {
		names = append(names, fmt.Sprintf("%+.100q (%s with %s)", change.Key, change.State, change.Release))
	}
	switch rest := len(w.Changes) - len(names); {
	case w.More:
		names = append(names, "and maybe more")
	case rest > 0:
		names = append(names, fmt.Sprintf("and %d more", rest))
	}
	return fmt.Sprintf("a rollout to channel %s brings back changes that were taken from its readers: %s; to leave them out, restore those keys first, and roll out the live keys",
		channel, strings.Join(names, ", "))
}

// ReversalsOf returns a channel's withdrawals and undos whose releases still exist, newest first.
func ReversalsOf(view *config.View, namespace string, channel *config.Channel) (reversals []Reversal) {
	viewOf := func(release string) *config.View {
		pinned, _ := view.AtRelease(namespace, release) // It is nil for a deleted release.
		return pinned
	}
	stable := viewOf(channel.Stable.Name)
	if stable == nil {
		return nil
	}
	// The loop goes from the newest rollout to the oldest. So at each rollout, completed holds the releases that
	// completed after it. The loop also meets a release's undo before its completion, and so can leave it out.
	var completed []*config.View
	undone := map[string]bool{}
	for _, end := range rolloutEnds(view, namespace, channel) {
		release := viewOf(end.Release)
		if release == nil {
			continue
		}
		state := end.Kinds[0]
		if state == "completed" {
			if !undone[end.Release] {
				completed = append(completed, release)
			}
			continue
		}

		if state == "undone" {
			undone[end.Release] = true
		}
		reversals = append(reversals, Reversal{
			release:   end.Release,
			state:     state,
			candidate: release,
			// Readers returned to end.Stable. If that release is deleted, compare with today's stable release.
			fallback:       cmp.Or(viewOf(end.Stable), stable),
			completedSince: slices.Clip(completed),
		})
	}
	return reversals
}

// rolloutEnds returns how a channel's rollouts ended, newest first. Each event has one kind:
// completed, withdrawn or undone.
func rolloutEnds(view *config.View, namespace string, channel *config.Channel) (ends []config.Event) {
	kinds := []string{"completed", "withdrawn", "undone"}
	page, _ := view.Activity(config.ActivityOptions{ // The options are valid.
		Namespace: namespace,
		Kinds:     kinds,
		Limit:     maxRolloutEnds,
		Visible:   func(_ string, e config.Event) bool { return e.Channel == channel.Name },
	})
	for _, revision := range page.Revisions {
		end := revision.Event
		end.Kinds = slices.DeleteFunc(end.Kinds, func(kind string) bool { return !slices.Contains(kinds, kind) })
		ends = append(ends, end)
	}
	// Fall back on the channel's record. History may lack the event, for example after pruning.
	last := &channel.Rollout
	reversed := last.State == config.RolloutWithdrawn || last.State == config.RolloutUndone
	if reversed && len(ends) == 0 {
		ends = append(ends, config.Event{
			Kinds:   []string{last.State.String()},
			Release: last.Release.Name,
			Stable:  channel.Stable.Name,
		})
	}
	return ends
}
