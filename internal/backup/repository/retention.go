package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// minIntactBackups is the number of intact backups that retention leaves, whatever their age.
const minIntactBackups = 3

// Prune applies retention after a save. It deletes the backups of saved's cluster that are older than saved by
// more than maxAge. It keeps the newest minIntactBackups intact backups, any with a higher revision than saved,
// and backups of another cluster with the same ID. An error doesn't affect saved.
func (r *Repository) Prune(ctx context.Context, saved Entry, maxAge time.Duration) (deleted int, err error) {
	backups, leftovers, err := r.scan(ctx, saved.ClusterID)
	if err != nil {
		return 0, err
	}
	expired := func(e Entry) bool { return saved.Time.Sub(e.Time) > maxAge && e.Revision <= saved.Revision }
	if !slices.ContainsFunc(backups, expired) && !slices.ContainsFunc(leftovers, expired) {
		return 0, nil
	}
	backups, _, err = r.splitByLineage(ctx, saved.Name, backups)
	if err != nil {
		return 0, err
	}
	var checkErr error
	intact := 0
	// Go from newest to oldest, and delete nothing until enough backups have passed their checksum. Save has
	// just verified saved.
	for _, b := range slices.Backward(backups) {
		switch {
		case b.Name == saved.Name:
			intact++
		case intact < minIntactBackups:
			if err := r.Check(ctx, b.Name); err == nil {
				intact++
			} else if checkErr == nil {
				checkErr = fmt.Errorf("%s: %w", r.Locate(b.Name), err)
			}
		case expired(b):
			if err := r.delete(ctx, b.Name); err != nil {
				return deleted, errors.Join(checkErr, err)
			}
			deleted++
		}
	}
	// Leftovers are temporary files, and backups or .sha256 markers that lack their counterpart. Most come from
	// interrupted saves, but one may be an intact backup that was copied here. So they go only if enough backups
	// remain.
	for _, file := range leftovers {
		if intact >= minIntactBackups && expired(file) {
			if err := r.storage.remove(ctx, file.Name); err != nil {
				return deleted, errors.Join(checkErr, err)
			}
		}
	}
	return deleted, checkErr
}

// delete removes the .sha256 marker first, so that an interruption never leaves a listed backup without content.
func (r *Repository) delete(ctx context.Context, name string) error {
	if err := r.storage.remove(ctx, name+markerSuffix); err != nil {
		return err
	}
	return r.storage.remove(ctx, name)
}
