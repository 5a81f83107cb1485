package main

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// save writes the image of a folder to an archive.
func save(version, reference, file, folder string) error {
	tag, err := name.NewTag(reference)
	if err != nil {
		return fmt.Errorf("%s is not NAME:TAG: %w", reference, err)
	}
	image, err := buildImage(version, folder)
	if err != nil {
		return err
	}
	return tarball.WriteToFile(file, tag, image)
}

// push pushes an index with the image of each folder, and returns the index's digest.
func push(version, reference string, folders []string) (v1.Hash, error) {
	if !strings.Contains(reference, "/") {
		return v1.Hash{}, fmt.Errorf("%s names no registry; give one, as in registry.example/conclave", reference)
	}
	tag, err := name.NewTag(reference)
	if err != nil {
		return v1.Hash{}, fmt.Errorf("%s is not NAME:TAG: %w", reference, err)
	}
	index, err := buildIndex(version, folders)
	if err != nil {
		return v1.Hash{}, err
	}
	err = remote.WriteIndex(tag, index, remote.WithAuthFromKeychain(authn.DefaultKeychain))
	if isAccessDenied(err) {
		return v1.Hash{}, fmt.Errorf("push %s: %w\nLog in as a user who may push there: docker login %[3]s\nWithout Docker: helm registry login --registry-config ~/.docker/config.json %[3]s",
			tag, err, tag.RegistryStr())
	}
	if err != nil {
		return v1.Hash{}, fmt.Errorf("push %s: %w", tag, err)
	}
	return index.Digest()
}

// buildIndex returns a multi-platform index with the image of each folder.
func buildIndex(version string, folders []string) (v1.ImageIndex, error) {
	var index v1.ImageIndex = empty.Index
	for _, folder := range folders {
		image, err := buildImage(version, folder)
		if err != nil {
			return nil, err
		}
		config, err := image.ConfigFile()
		if err != nil {
			return nil, err
		}
		entry := mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: config.Platform()}}
		index = mutate.AppendManifests(index, entry)
	}
	return index, nil
}

func isAccessDenied(err error) bool {
	refusal, ok := errors.AsType[*transport.Error](err)
	return ok && (refusal.StatusCode == http.StatusUnauthorized || refusal.StatusCode == http.StatusForbidden)
}
