package gate

import (
	"context"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file refuses a rollback whose prefix selects other keys than the caller means.
//
// The prefix "app" may name the folder app/, or the key app. Any other key that it matches, such as app-prod/pool, is
// a neighbour. A prefix that names neither a folder nor a key, such as "APP_", is meant to match parts of names.

// checkRollback refuses a rollback that would change a neighbour. It returns an error if it can't check that.
func (c *Call) checkRollback(ctx context.Context, rollback config.Rollback) (verdict, error) {
	if rollback.Prefix == "" || strings.HasSuffix(rollback.Prefix, "/") {
		return verdict{}, nil
	}
	// Without the barrier, a member that lags could miss the neighbour's change.
	if err := c.gate.store.Refresh(ctx); err != nil {
		return verdict{}, problem.NotApplied(err)
	}
	view := c.gate.store.Current()
	namesFolder, namesKey := whatPrefixNames(view, rollback)
	if !namesFolder && !namesKey {
		return verdict{}, nil
	}
	neighbour, err := changedNeighbour(ctx, view, rollback)
	if neighbour == "" {
		return verdict{}, err
	}
	matched := "other keys"
	if c.May(access.Need{Right: access.Read, Namespace: rollback.Namespace, Name: neighbour}) {
		matched = fmt.Sprintf("%q", neighbour)
	}
	remedy := "a prefix can't select just one key, so name a folder, or write the key's old value"
	if namesFolder {
		remedy = fmt.Sprintf("for only the folder, write %q", rollback.Prefix+"/")
	}
	return verdict{refusal: &config.InvalidError{
		What: "prefix", Reason: fmt.Sprintf("%q also matches %s; %s", rollback.Prefix, matched, remedy),
	}}, nil
}

// whatPrefixNames reports whether a rollback's prefix names a folder or a key, now or at the rollback's target.
func whatPrefixNames(view *config.View, rollback config.Rollback) (folder, key bool) {
	inspect := func(view *config.View, revision uint64) {
		// The store itself refuses a target that it can't read, so these errors need no report.
		if entry, _ := view.GetAt(rollback.Namespace, rollback.Prefix, revision); entry != nil {
			key = true
		}
		if entries, err := view.References(rollback.Namespace, rollback.Prefix+"/", revision); err == nil {
			for range entries {
				folder = true
				break
			}
		}
	}
	inspect(view, view.Revision)
	if rollback.ToRelease == "" {
		inspect(view, rollback.To)
	} else if release, err := view.AtRelease(rollback.Namespace, rollback.ToRelease); err == nil {
		inspect(release, release.Revision)
	}
	return folder, key
}

// changedNeighbour returns the first neighbour that a rollback would change, or "".
func changedNeighbour(ctx context.Context, view *config.View, rollback config.Rollback) (string, error) {
	folder := rollback.Prefix + "/"
	o := config.DiffOptions{Prefix: rollback.Prefix, From: view.Revision, To: rollback.To, ToRelease: rollback.ToRelease}
	for ctx.Err() == nil {
		page, err := view.Diff(rollback.Namespace, o)
		if err != nil {
			return "", nil // The store refuses the rollback for the same cause, or has a retry's first result.
		}
		for _, difference := range page.Differences {
			if difference.Key != rollback.Prefix && !strings.HasPrefix(difference.Key, folder) {
				return difference.Key, nil
			}
		}
		if page.Next == "" {
			return "", nil
		}
		o.After = page.Next
		if strings.HasPrefix(page.Next, folder) {
			o.After = folder + "\xff" // Skip the rest of the folder. No key has this byte, because keys are UTF-8.
		}
	}
	return "", errNotChecked
}
