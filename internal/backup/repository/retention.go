package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// keepGood is the number of intact backups that retention leaves, whatever their age.
const keepGood = 3

// Prune deletes the backups of saved's cluster that are older than saved by more
// than keep. It keeps the newest keepGood intact backups, any with a higher revision than saved,
// and backups of another cluster with the same ID. An error doesn't affect saved.
func (r *Repository) Prune(ctx context.Context, saved Entry, keep time.Duration) (deleted int, err error) {
	backups, leftovers, err := r.scan(ctx, saved.ClusterID)
	if err != nil {
		return 0, err
	}
	expired := func(e Entry) bool { return saved.Time.Sub(e.Time) > keep && e.Revision <= saved.Revision }
	if !slices.ContainsFunc(backups, expired) && !slices.ContainsFunc(leftovers, expired) {
		return 0, nil
	}
	backups, _, err = r.splitByLineage(ctx, saved.Name, backups)
	if err != nil {
		return 0, err
	}
	var damage error
	good := 0
	for _, b := range slices.Backward(backups) {
		switch {
		case b.Name == saved.Name:
			good++
		case good < keepGood:
			if err := r.Check(ctx, b.Name); err == nil {
				good++
			} else if damage == nil {
				damage = fmt.Errorf("%s: %w", r.Locate(b.Name), err)
			}
		case expired(b):
			if err := r.delete(ctx, b.Name); err != nil {
				return deleted, errors.Join(damage, err)
			}
			deleted++
		}
	}
	for _, file := range leftovers {
		// A file without a marker may be a good backup that was copied here.
		if good >= keepGood && expired(file) {
			if err := r.storage.remove(ctx, file.Name); err != nil {
				return deleted, errors.Join(damage, err)
			}
		}
	}
	return deleted, damage
}

func (r *Repository) delete(ctx context.Context, name string) error {
	if err := r.storage.remove(ctx, name+markerSuffix); err != nil {
		return err
	}
	return r.storage.remove(ctx, name)
}
