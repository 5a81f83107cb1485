package repository

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	timeLayout   = "20060102T150405.000Z"
	markerSuffix = ".sha256"
)

// fileNamePattern matches the names of a backup, its marker (the .sha256 file) and their temporary files. It
// captures the time and the revision, as in 20260102T030405.000Z-42.backup.gz.
var fileNamePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\d{8}T\d{6}\.\d{3}Z)-(\d+)\.backup\.gz(\.age)?(\.sha256)?(\.\d+\.tmp)?$`)
})

// Entry describes a stored backup.
type Entry struct {
	// Name is relative to the repository.
	Name      string    `json:"name"`
	ClusterID string    `json:"clusterID"`
	Time      time.Time `json:"time"`
	Revision  uint64    `json:"revision"`
	SizeBytes int64     `json:"sizeBytes"`
}

func isClusterID(text string) bool {
	return len(text) == 32 && strings.Trim(text, "0123456789abcdef") == ""
}

// List returns the backups, by cluster and then oldest first.
func (r *Repository) List(ctx context.Context) ([]Entry, error) {
	if r.IsFile() {
		return nil, fmt.Errorf("%s is not a folder; name a folder or an S3 prefix, or check one file with: conclave backup verify", r.Locate(r.file))
	}
	var clusters []string
	err := r.storage.list(ctx, "", func(name string, _ int64) {
		if id, isFolder := strings.CutSuffix(name, "/"); isFolder && isClusterID(id) {
			clusters = append(clusters, id)
		}
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(clusters)
	all := []Entry{}
	for _, id := range clusters {
		backups, _, err := r.scan(ctx, id)
		if err != nil {
			return nil, err
		}
		all = append(all, backups...)
	}
	return all, nil
}

// scan returns one cluster's backups, oldest first, and the leftovers of interrupted saves.
func (r *Repository) scan(ctx context.Context, clusterID string) (backups, leftovers []Entry, err error) {
	files := map[string]Entry{}
	err = r.storage.list(ctx, clusterID+"/", func(name string, size int64) {
		if taken, revision, ok := parseFileName(name); ok {
			files[name] = Entry{
				Name:      clusterID + "/" + name,
				ClusterID: clusterID,
				Time:      taken,
				Revision:  revision,
				SizeBytes: size,
			}
		}
	})
	for name, entry := range files {
		_, hasMarker := files[name+markerSuffix]
		backupName, isMarker := strings.CutSuffix(name, markerSuffix)
		_, backupExists := files[backupName]
		switch {
		case hasMarker:
			backups = append(backups, entry)
		case isMarker && backupExists:
			// The marker is part of its backup.
		default:
			leftovers = append(leftovers, entry)
		}
	}
	slices.SortFunc(backups, func(a, b Entry) int {
		return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Revision, b.Revision))
	})
	return backups, leftovers, err
}

// parseFileName returns the time and the revision in a name that matches fileNamePattern.
func parseFileName(name string) (taken time.Time, revision uint64, ok bool) {
	parts := fileNamePattern().FindStringSubmatch(name)
	if parts == nil {
		return time.Time{}, 0, false
	}
	taken, timeErr := time.Parse(timeLayout, parts[1])
	revision, revisionErr := strconv.ParseUint(parts[2], 10, 64)
	return taken, revision, timeErr == nil && revisionErr == nil
}

// Choose returns the name of one backup. The selector is a name, a cluster ID for
// that cluster's newest backup, or empty if only one cluster has backups.
func (r *Repository) Choose(ctx context.Context, selector string) (string, error) {
	selector = strings.TrimSuffix(selector, "/")
	var backups []Entry
	var err error
	switch {
	case r.IsFile() && selector != "":
		return "", fmt.Errorf("a backup's name needs a folder, and %s is none", r.Locate(r.file))
	case r.IsFile():
		return r.file, nil
	case selector == "":
		backups, err = r.List(ctx)
	case isClusterID(selector):
		backups, _, err = r.scan(ctx, selector)
	case !fs.ValidPath(selector):
		return "", fmt.Errorf("%q is not a backup's name; use a name from: conclave backup list", selector)
	default:
		return selector, nil
	}
	if err != nil {
		return "", err
	}
	if len(backups) == 0 {
		return "", fmt.Errorf("%w: %s", ErrNotFound, r.ExplainEmpty(selector))
	}
	name, err := chooseNewest(backups)
	if err != nil {
		return "", err
	}
	if err := r.checkLineage(ctx, name, backups); err != nil {
		return "", fmt.Errorf("%w; name the backup to use (--name)", err)
	}
	return name, nil
}

// ExplainEmpty returns the message for a folder without backups.
func (r *Repository) ExplainEmpty(folder string) string {
	return r.Locate(folder) + " holds no completed backup (CLUSTER-ID/NAME with NAME" + markerSuffix +
		"); use the location that backup save was given, or name the backup file itself"
}

// chooseNewest returns the name of the last backup. It fails if the backups are from several clusters, or if an
// earlier backup has a higher revision.
func chooseNewest(backups []Entry) (string, error) {
	// names gets the last backup of each cluster. backups is sorted by cluster, then by time.
	var names []string
	for i, b := range backups {
		if i+1 == len(backups) || backups[i+1].ClusterID != b.ClusterID {
			names = append(names, b.Name)
		}
	}
	if len(names) > 1 {
		return "", fmt.Errorf("%d clusters have backups here; name a cluster ID or a backup (--name). The newest are: %s",
			len(names), strings.Join(names, ", "))
	}
	// A cluster that was formed again with the same flags has the same ID, but its revisions start over. Its
	// nearly empty backup could then be the newest, so the user must choose.
	highest := slices.MaxFunc(backups, func(a, b Entry) int { return cmp.Compare(a.Revision, b.Revision) })
	if highest.Revision > backups[len(backups)-1].Revision {
		return "", fmt.Errorf("the newest backup, %s, has a lower revision than %s; name the one to use (--name)",
			names[0], highest.Name)
	}
	return names[0], nil
}
