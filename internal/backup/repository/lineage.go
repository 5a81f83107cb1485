package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Two clusters that were formed with the same flags have the same ID, and so save to the same subfolder. This
// file separates their backups by the Raft members' random IDs, so that retention doesn't delete, and a restore
// doesn't pick, the other cluster's backup. A lineage is the backups that are linked by shared members.

const (
	// membersPrefix starts the second line of a marker, the .sha256 file of a backup. sha256sum treats the line
	// as a comment. The marker repeats backup.Header.Members, because the backup may be encrypted.
	membersPrefix  = "# members "
	markerBytesMax = 8 << 10
	// comparedBackupsMax is how many of the newest backups checkLineage compares.
	comparedBackupsMax = 200
)

// membersLine returns a marker's line for member IDs, or "" if there are none.
func membersLine(members []string) string {
	if len(members) == 0 {
		return ""
	}
	return membersPrefix + strings.Join(members, " ") + "\n"
}

// readMembers returns the member IDs in a backup's marker, if it has any.
func (r *Repository) readMembers(ctx context.Context, name string) ([]string, error) {
	marker, _, err := r.storage.get(ctx, name+markerSuffix)
	if errors.Is(err, ErrNotFound) { // Retention has deleted it since the listing.
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer marker.Close()
	text, err := io.ReadAll(io.LimitReader(marker, markerBytesMax))
	_, rest, _ := strings.Cut(string(text), "\n"+membersPrefix)
	line, _, _ := strings.Cut(rest, "\n")
	return strings.Fields(line), err
}

// splitByLineage separates the backups of the named backup's cluster (own) from backups of other clusters with
// the same ID (foreign). A backup is own if it lists no members, or shares a member with the named backup or a
// later own backup. If the named backup lists no members, nothing can be compared, and all are own. All lists
// are oldest first.
func (r *Repository) splitByLineage(ctx context.Context, name string, all []Entry) (own, foreign []Entry, err error) {
	known, err := r.readMembers(ctx, name)
	if err != nil || len(known) == 0 {
		return all, nil, err
	}
	isKnown := func(member string) bool { return slices.Contains(known, member) }
	for _, entry := range slices.Backward(all) {
		members, err := r.readMembers(ctx, entry.Name)
		if err != nil {
			return nil, nil, err
		}
		if len(members) > 0 && !slices.ContainsFunc(members, isKnown) {
			foreign = append(foreign, entry)
			continue
		}
		own = append(own, entry)
		// Members get replaced over time, so an older backup may share members only with this one.
		known = append(known, slices.DeleteFunc(members, isKnown)...)
	}
	slices.Reverse(own)
	slices.Reverse(foreign)
	return own, foreign, nil
}

// checkLineage returns an error if a recent backup is from another cluster than the named one.
func (r *Repository) checkLineage(ctx context.Context, name string, all []Entry) error {
	_, foreign, err := r.splitByLineage(ctx, name, all[max(0, len(all)-comparedBackupsMax):])
	if err != nil || len(foreign) == 0 {
		return err
	}
	return fmt.Errorf("%s and %s share no member, so they seem to be from two clusters with the same ID, "+
		"which need separate locations (if you re-created the cluster, move its earlier backups elsewhere)",
		name, foreign[len(foreign)-1].Name)
}

// CheckOneCluster returns an error if another cluster with the same ID also saves to the location.
func (r *Repository) CheckOneCluster(ctx context.Context, saved Entry) error {
	if r.IsFile() {
		return nil
	}
	members, err := r.readMembers(ctx, saved.Name)
	if err != nil || len(members) == 0 {
		return err
	}
	all, _, err := r.scan(ctx, saved.ClusterID)
	if err != nil {
		return err
	}
	return r.checkLineage(ctx, saved.Name, all)
}
