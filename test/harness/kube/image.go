package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// Archives of the images that every node has from the start, in the cluster's folder "images".
const (
	pauseArchive   = "pause.tar"
	coreDNSArchive = "coredns.tar"
)

// writeBaseImages writes the images that every node imports before its kubelet starts.
func (c *cluster) writeBaseImages() error {
	for archive, image := range map[string]image{
		pauseArchive:   {name: pauseImage, files: []imageFile{{filepath.Join(c.Bin, "pause"), "/pause"}}},
		coreDNSArchive: {name: coreDNSImage, files: []imageFile{{filepath.Join(c.Bin, "coredns"), "/coredns"}}},
	} {
		if err := image.writeFile(c.path("images", archive)); err != nil {
			return err
		}
	}
	return nil
}

// writeFile writes the image's archive to a file atomically.
func (i image) writeFile(name string) error {
	file, err := os.CreateTemp(filepath.Dir(name), "image-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(file.Name()) }() // This fails harmlessly after the rename.
	if err := errors.Join(i.write(file), file.Chmod(0o644), file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), name)
}

// buildAndLoad builds an image and imports it into all nodes.
func (c *cluster) buildAndLoad(ctx context.Context, i image) error {
	file, err := os.CreateTemp(c.path("images"), "load-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(file.Name()) }()
	if err := errors.Join(i.write(file), file.Close()); err != nil {
		return err
	}
	return c.load(ctx, i.name, file.Name())
}

// load checks that an archive contains the named image, and imports it into all nodes. It replaces an image of
// the same name, but running pods keep their old image.
func (c *cluster) load(ctx context.Context, name, archive string) error {
	if !hasTag(name) {
		return fmt.Errorf("image %q: want NAME:TAG", name)
	}
	archive, err := filepath.Abs(archive)
	if err != nil {
		return err
	}
	if err := checkArchive(archive, name); err != nil {
		return err
	}
	for _, n := range c.nodes() { // Check all nodes first, to avoid a partial import.
		if !n.poweredOn() {
			return fmt.Errorf("%s is powered off; an image must reach all nodes", n.hostname())
		}
	}
	errs := make([]error, c.Nodes)
	var imports sync.WaitGroup
	for i, n := range c.nodes() {
		imports.Go(func() { errs[i] = n.importImage(ctx, archive) })
	}
	imports.Wait()
	return errors.Join(errs...)
}

// checkArchive checks that an archive contains the named image. Otherwise pods would run an older image of that
// name. It reads the archive, because the output of ctr differs between containerd's versions.
func checkArchive(archive, name string) error {
	manifest, err := tarball.LoadManifest(func() (io.ReadCloser, error) { return os.Open(archive) })
	if err != nil {
		return fmt.Errorf("%s: want an archive as `docker save` writes it: %w", archive, err)
	}
	var names []string
	for _, image := range manifest {
		for _, tag := range image.RepoTags {
			names = append(names, fullName(tag))
		}
	}
	if !slices.Contains(names, fullName(name)) {
		return fmt.Errorf("%s does not hold %s, but %q", archive, fullName(name), names)
	}
	return nil
}

// hasTag reports whether an image name ends in a tag. The default tag is "latest", which the kubelet would
// always try to pull, and the cluster can't reach a registry.
func hasTag(name string) bool {
	tag := name[strings.LastIndex(name, "/")+1:]
	before, after, found := strings.Cut(tag, ":")
	return found && before != "" && after != ""
}

// fullName adds the default registry to an image name without a registry, as the kubelet does. The registry is never
// contacted.
func fullName(name string) string {
	first, _, found := strings.Cut(name, "/")
	switch {
	case !found:
		return "docker.io/library/" + name
	case first == "localhost" || strings.ContainsAny(first, ".:"):
		return name
	default:
		return "docker.io/" + name
	}
}
