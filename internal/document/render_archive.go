package document

import (
	"archive/tar"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
)

// Limits of a tree, besides MaxRenderBytes for the archive.
const (
	MaxTreeFiles = 4096
	// maxFileNameBytes is the longest name that Linux allows in a directory.
	maxFileNameBytes = 255
	// tarFileBytes is the most that an archive adds to a file: its headers and padding.
	tarFileBytes = 3 << 10
)

// RenderTree returns a tar archive with one file per name, sorted by name. Each file merges the layers' keys of
// that name, as RenderFile does. The options' Format and KeepCase don't apply. It returns the same errors as
// Render.
func (w *Workspace) RenderTree(layers []Layer, o FileOptions) (Result, error) {
	if err := o.Check(); err != nil {
		return Result{}, err
	}
	sources, err := treeSources(layers)
	if err != nil {
		return Result{}, err
	}
	warns := new(warnings)
	warns.checkFileNames(layers)

	names := slices.Sorted(maps.Keys(sources))
	files := make([][]byte, len(names))
	size := 0
	var fields []explainedField
	validator := &mergeValidator{workspace: w, warnings: warns}
	for i, name := range names {
		if err := checkFileName(name, sources); err != nil {
			return Result{}, err
		}
		merge := &fileMerge{
			workspace: w,
			options:   FileOptions{Profile: o.Profile, Separator: o.Separator},
			warnings:  warns,
			validator: validator,
			inArchive: true,
		}
		file, err := merge.render(sources[name])
		if err != nil {
			return Result{}, err
		}
		files[i] = file.Bytes
		size += len(file.Bytes)
		if size > MaxRenderBytes {
			return Result{}, docmodel.ErrRenderTooLarge
		}
		for _, source := range sources[name] {
			fields = append(fields, fieldOf(name, &source, false))
		}
	}
	var body []byte
	if o.Explain {
		body, err = w.explain(slices.Values(fields))
	} else {
		body, err = w.archive(names, files, size)
	}
	return newResult(body, Tree, o.Explain, warns), err
}

// treeSources returns the keys of each name, the base first.
func treeSources(layers []Layer) (map[string][]Part, error) {
	sources, total := map[string][]Part{}, 0
	tooMany := fmt.Errorf("%w: the tree has more than %d files; use a narrower prefix", ErrTooLarge, MaxTreeFiles)
	for _, layer := range layers {
		if len(layer.Parts) > MaxTreeFiles {
			return nil, tooMany
		}
		parts, err := cutPrefix(layer.Parts, layer.Prefix, &total)
		if err != nil {
			return nil, err
		}
		sortByName(parts)
		for i, part := range parts {
			if i > 0 && parts[i-1].name == part.name {
				return nil, sameNameError(parts[i-1].Key, part.Key)
			}
			sources[part.name] = append(sources[part.name], part.Part)
		}
	}
	if len(sources) > MaxTreeFiles {
		return nil, tooMany
	}
	return sources, nil
}

// checkFileNames warns of an overlay's file, such as app.yml, that an earlier layer spells differently.
func (w *warnings) checkFileNames(layers []Layer) {
	exact, similar := map[string]bool{}, map[string]bool{}
	for _, layer := range layers {
		var names []string
		for _, part := range layer.Parts {
			name := strings.TrimPrefix(strings.TrimPrefix(part.Key, layer.Prefix), "/")
			if !exact[name] && similar[lookalikeKey(name)] {
				w.add(part.Key, warnOtherName)
			}
			names = append(names, name)
		}
		for _, name := range names {
			exact[name] = true
			similar[lookalikeKey(name)] = true
		}
	}
}

// checkFileName refuses a name that a directory can't hold safely. Names that start with ".." are reserved for
// the program that writes the directory, as in a Kubernetes volume.
func checkFileName(name string, sources map[string][]Part) error {
	key := sources[name][0].Key
	for segment := range strings.SplitSeq(name, "/") {
		hasValidLength := segment != "" && len(segment) <= maxFileNameBytes
		isReserved := segment == "." || strings.HasPrefix(segment, "..")
		if !hasValidLength || isReserved || strings.ContainsAny(segment, "\\\x00") {
			return &RenderError{Keys: []string{key}, Reason: fmt.Sprintf(`can't be a file: each segment needs 1 to %d bytes, no backslash, `+
				`and must not be "." or start with ".."; rename the key`, maxFileNameBytes)}
		}
	}
	for folder := range folders(name) {
		if file := sources[folder]; file != nil {
			return &RenderError{Keys: []string{file[0].Key, key}, Reason: "conflict: the first is both a file and the directory of the second; rename one"}
		}
	}
	return nil
}

// archive returns the files as a tar archive. size is their total length. Modes and times are fixed, so that
// equal files give equal bytes.
func (w *Workspace) archive(names []string, files [][]byte, size int) ([]byte, error) {
	out := &docmodel.LimitedBuffer{}
	size = min(size+(len(names)+1)*tarFileBytes, MaxRenderBytes)
	err := w.Run(int64(size), func() error {
		out.Grow(size)
		archive := tar.NewWriter(out)
		for i, name := range names {
			header := &tar.Header{
				Name:    name,
				Mode:    0o644,
				Size:    int64(len(files[i])),
				ModTime: time.Unix(0, 0),
				Format:  tar.FormatPAX,
			}
			if err := archive.WriteHeader(header); err != nil {
				return err
			}
			if _, err := archive.Write(files[i]); err != nil {
				return err
			}
		}
		return archive.Close()
	})
	if out.Overflowed {
		return nil, docmodel.ErrRenderTooLarge
	}
	return out.Bytes(), err
}
