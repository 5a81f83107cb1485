package main

import (
	"archive/tar"
	"crypto/sha256"
	"debug/elf"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
)

// image describes a container image that is built from scratch. It has only the listed files, and no shell.
type image struct {
	name  string      // NAME:TAG
	user  string      // user and group that it runs as, such as 65532:65532; empty means root
	files []imageFile // the first one is the entry point
}

// imageFile is a file of this machine and its absolute path in the image.
type imageFile struct{ from, to string }

// imagePath is the PATH variable of an image.
const imagePath = "PATH=/usr/local/bin:/usr/bin:/bin:/"

// parseImageFile parses FILE or FILE=PATH. Without a PATH, the file goes into the image's root folder.
func parseImageFile(argument string) (imageFile, error) {
	from, to, named := strings.Cut(argument, "=")
	if !named {
		to = "/" + path.Base(from)
	}
	validTarget := path.IsAbs(to) && path.Clean(to) == to && to != "/"
	if from == "" || !validTarget {
		return imageFile{}, fmt.Errorf("%q: want FILE or FILE=/PATH/IN/IMAGE", argument)
	}
	return imageFile{from: from, to: to}, nil
}

// write writes the image as an archive that containerd and Docker can import. The archive is reproducible: it
// records no time, owner or host.
func (i image) write(out io.Writer) error {
	if err := i.check(); err != nil {
		return err
	}
	// The layer's size and digest precede it in the archive, so a first pass only computes them.
	digest := sha256.New()
	var size byteCounter
	if err := i.writeLayer(io.MultiWriter(digest, &size)); err != nil {
		return err
	}
	config, err := i.config("sha256:" + hex.EncodeToString(digest.Sum(nil)))
	if err != nil {
		return err
	}
	manifest, err := json.Marshal([]map[string]any{{
		"Config": "config.json", "RepoTags": []string{i.name}, "Layers": []string{"layer.tar"},
	}})
	if err != nil {
		return err
	}
	archive := tar.NewWriter(out)
	if err := addBytes(archive, "manifest.json", manifest); err != nil {
		return err
	}
	if err := addBytes(archive, "config.json", config); err != nil {
		return err
	}
	if err := archive.WriteHeader(fileHeader("layer.tar", 0o644, int64(size))); err != nil {
		return err
	}
	if err := i.writeLayer(archive); err != nil {
		return err
	}
	return archive.Close()
}

// check validates the image. These mistakes would otherwise fail later in a pod, with a less helpful message.
func (i image) check() error {
	if !hasTag(i.name) {
		return fmt.Errorf("image %q: want NAME:TAG", i.name)
	}
	if len(i.files) == 0 {
		return fmt.Errorf("image %s: no files", i.name)
	}
	if slices.ContainsFunc(i.files, func(file imageFile) bool { return strings.HasPrefix(path.Base(file.to), "ld-") }) {
		return nil // The image has a dynamic linker.
	}
	for _, file := range i.files {
		if err := checkStatic(file.from); err != nil {
			return err
		}
	}
	return nil
}

// checkStatic returns an error if the file is missing, or is a dynamically linked program.
func checkStatic(file string) error {
	program, err := elf.Open(file)
	if err != nil {
		_, err = os.Stat(file) // It isn't an ELF program, so it only needs to exist.
		return err
	}
	defer func() { _ = program.Close() }()
	for _, segment := range program.Progs {
		if segment.Type == elf.PT_INTERP {
			return fmt.Errorf("%s is linked dynamically and cannot start in an empty image; build it with CGO_ENABLED=0", file)
		}
	}
	return nil
}

// config returns the image's config.json, given the digest of its layer.
func (i image) config(layer string) ([]byte, error) {
	return json.Marshal(map[string]any{
		"architecture": runtime.GOARCH,
		"os":           "linux",
		"config": map[string]any{
			"Entrypoint": []string{i.files[0].to},
			"Env":        []string{imagePath},
			"User":       i.user,
			"WorkingDir": "/",
		},
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{layer}},
	})
}

// writeLayer writes the image's files and folders, including a world-writable /tmp.
func (i image) writeLayer(out io.Writer) error {
	layer := tar.NewWriter(out)
	for _, folder := range i.folders() {
		header := &tar.Header{Typeflag: tar.TypeDir, Name: folder + "/", Mode: 0o755}
		if folder == "tmp" {
			header.Mode = 0o1777
		}
		if err := layer.WriteHeader(header); err != nil {
			return err
		}
	}
	for _, file := range i.files {
		if err := addFile(layer, file); err != nil {
			return err
		}
	}
	return layer.Close()
}

// folders lists every folder of the image, parents first.
func (i image) folders() []string {
	folders := []string{"etc", "tmp"}
	for _, file := range i.files {
		for folder := path.Dir(file.to[1:]); folder != "."; folder = path.Dir(folder) {
			folders = append(folders, folder)
		}
	}
	slices.Sort(folders)
	return slices.Compact(folders)
}

// addFile copies a file into a layer, with mode 0755 if it is executable and otherwise 0644.
func addFile(layer *tar.Writer, file imageFile) error {
	source, err := os.Open(file.from)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	info, err := source.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a file", file.from)
	}
	mode := int64(0o644)
	if info.Mode()&0o111 != 0 {
		mode = 0o755
	}
	if err := layer.WriteHeader(fileHeader(file.to[1:], mode, info.Size())); err != nil {
		return err
	}
	_, err = io.Copy(layer, source)
	return err
}

// addBytes adds a file with the given content to an archive.
func addBytes(archive *tar.Writer, name string, content []byte) error {
	if err := archive.WriteHeader(fileHeader(name, 0o644, int64(len(content)))); err != nil {
		return err
	}
	_, err := archive.Write(content)
	return err
}

func fileHeader(name string, mode, size int64) *tar.Header {
	return &tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: mode, Size: size}
}

// byteCounter is a writer that counts bytes and discards them.
type byteCounter int64

func (c *byteCounter) Write(data []byte) (int, error) {
	*c += byteCounter(len(data))
	return len(data), nil
}
