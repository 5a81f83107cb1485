package repository

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/test/harness/s3"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	ours   = "11111111111111111111111111111111"
	theirs = "22222222222222222222222222222222"
	day    = 24 * time.Hour
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func optionsFor(server *s3.Server) S3Options {
	return S3Options{
		Endpoint:  server.Endpoint,
		CA:        must(os.ReadFile(server.CAFile)),
		AccessKey: s3.AccessKey,
		SecretKey: s3.SecretKey,
	}
}

// onBoth runs a test on a folder and on a bucket. dir holds the repository's files.
func onBoth(t *testing.T, test func(t *testing.T, r *Repository, dir string)) {
	t.Run("folder", func(t *testing.T) {
		dir := t.TempDir()
		test(t, must(New(dir, S3Options{})), dir)
	})
	t.Run("bucket", func(t *testing.T) {
		tier.Long(t)
		server := s3.Start(t, s3.Options{TLS: true})
		test(t, must(New("s3://backups/prod eu", optionsFor(server))), filepath.Join(server.Dir, "prod eu"))
	})
}

// stream returns a backup with size random bytes, without its last cut bytes.
func stream(cluster string, onDay int, revision uint64, size, cut int) *backup.Reader {
	content := make([]byte, size)
	rand.Read(content)
	var file bytes.Buffer
	header := backup.Header{ClusterID: cluster, Time: time.Date(2026, 1, onDay, 0, 0, 0, 0, time.UTC), Revision: revision}
	must(0, backup.Write(&file, header, bytes.NewReader(content)))
	file.Truncate(file.Len() - cut)
	return must(backup.NewReader(&file))
}

func save(t *testing.T, r *Repository, cluster string, onDay int, revision uint64) Entry {
	return must(r.Save(t.Context(), stream(cluster, onDay, revision, 100, 0), nil))
}

func wantRevisions(t *testing.T, r *Repository, want ...uint64) {
	t.Helper()
	var got []uint64
	for _, e := range must(r.List(t.Context())) {
		got = append(got, e.Revision)
	}
	if !slices.Equal(got, want) {
		t.Errorf("listed revisions %v, want %v", got, want)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func TestRetentionKeepsForeignFilesAndLastIntactBackups(t *testing.T) {
	onBoth(t, func(t *testing.T, r *Repository, dir string) {
		put := func(name string) { must(0, r.storage.put(t.Context(), name, strings.NewReader("x"), 1)) }
		old := "20250101T000000.000Z-1.backup.gz"
		spared := []string{old, ours + "/notes", ours + "/" + old + ".keep",
			ours + "/copy-" + old, ours + "/sub/" + old, ours + "0/" + old,
			ours + "/20260409T000000.000Z-5.backup.gz"} // The last may still get its marker.
		for _, name := range append([]string{ours + "/" + old}, spared...) {
			put(name)
		}
		save(t, r, theirs, 1, 1)
		save(t, r, ours, 0, 900) // An earlier cluster with the same ID.
		for i := 1; i <= 4; i++ {
			save(t, r, ours, i, uint64(i))
		}
		damaged := save(t, r, ours, 5, 5)
		put(damaged.Name)
		last := save(t, r, ours, 100, 6)

		if deleted, _ := r.Prune(t.Context(), last, 99*day); deleted != 0 {
			t.Errorf("%d backups were deleted before their time", deleted)
		}
		_, err := r.Prune(t.Context(), last, 30*day)
		wantError(t, err, damaged.Name)
		wantRevisions(t, r, 900, 3, 4, 5, 6, 1)
		for _, name := range spared {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Error(err)
			}
		}
		if _, err := os.Stat(filepath.Join(dir, ours, old)); err == nil {
			t.Error("the expired leftover of a failed save is still there")
		}
	})
}

// lossy is a storage that acknowledges a write but drops its first byte.
type lossy struct{ storage }

func (l lossy) put(ctx context.Context, name string, content io.Reader, _ int64) error {
	must(io.CopyN(io.Discard, content, 1))
	return l.storage.put(ctx, name, content, -1)
}

func TestAFailedSaveLeavesNoFile(t *testing.T) {
	onBoth(t, func(t *testing.T, r *Repository, dir string) {
		_, err := r.Save(t.Context(), stream(ours, 1, 1, partBytes+1<<20, 1), nil)
		wantError(t, err, "truncated")
		_, err = (&Repository{storage: lossy{r.storage}}).Save(t.Context(), stream(ours, 2, 2, 100, 0), nil)
		wantError(t, err, "differs from what was written")
		if files := must(fs.Glob(os.DirFS(dir), "*/*")); len(files) > 0 {
			t.Errorf("left behind: %v", files)
		}
		must(r.Save(t.Context(), stream(ours, 3, 3, partBytes+1<<20, 0), nil))
		wantRevisions(t, r, 3)
	})
}

func TestTheNewestBackupIsChosenOnlyIfThatIsUnambiguous(t *testing.T) {
	onBoth(t, func(t *testing.T, r *Repository, _ string) {
		if _, err := r.Choose(t.Context(), ""); !errors.Is(err, ErrNotFound) {
			t.Errorf("without backups: %v", err)
		}
		save(t, r, ours, 1, 9)
		want := save(t, r, ours, 2, 10).Name
		alone := must(r.Choose(t.Context(), ""))
		drill := save(t, r, theirs, 3, 11).Name
		if byID := must(r.Choose(t.Context(), ours)); alone != want || byID != want {
			t.Errorf("chose %s and %s, want %s", alone, byID, want)
		}
		_, err := r.Choose(t.Context(), "")
		wantError(t, err, want+", "+drill)
		save(t, r, ours, 4, 1)
		_, err = r.Choose(t.Context(), ours)
		wantError(t, err, "lower revision than "+want)
	})
}

func TestSavingNeverReplacesAFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "cfg.backup.gz")
	r := must(New(name, S3Options{}))
	save(t, r, ours, 1, 1)
	first := must(os.ReadFile(name))
	_, err := r.Save(t.Context(), stream(ours, 2, 2, 100, 0), nil)
	wantError(t, err, "already exists")
	if !bytes.Equal(first, must(os.ReadFile(name))) || len(must(os.ReadDir(filepath.Dir(name)))) != 1 {
		t.Error("the folder has changed")
	}
}

func TestS3ErrorsNameTheRemedy(t *testing.T) {
	tier.Long(t)
	server := s3.Start(t, s3.Options{TLS: true})
	for want, spoil := range map[string]func(o *S3Options, location *string){
		"--s3-ca":                  func(o *S3Options, _ *string) { o.CA = nil },
		"no PEM certificate":       func(o *S3Options, _ *string) { o.CA = []byte("x") },
		"check the S3 credentials": func(o *S3Options, _ *string) { o.SecretKey = "wrong" },
		"without a path":           func(o *S3Options, _ *string) { o.Endpoint += "/backups" },
		"create the bucket":        func(_ *S3Options, location *string) { *location = "s3://absent" },
		"save to a prefix":         func(_ *S3Options, location *string) { *location += "/one.gz" },
	} {
		options, location := optionsFor(server), "s3://backups"
		spoil(&options, &location)
		r, err := New(location, options)
		if err == nil {
			_, err = r.Save(t.Context(), stream(ours, 1, 1, 100, 0), nil)
		}
		wantError(t, err, want)
	}
}
