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
func push(version, reference string, folders []string, options ...name.Option) (v1.Hash, error) {
	if !strings.Contains(reference, "/") {
		return v1.Hash{}, fmt.Errorf("%s names no registry; give one, as in registry.example/conclave", reference)
	}
	tag, err := name.NewTag(reference, options...)
	if err != nil {
		return v1.Hash{}, fmt.Errorf("%s is not NAME:TAG: %w", reference, err)
	}
	index, err := buildIndex(version, folders)
	if err != nil {
		return v1.Hash{}, err
	}
	digest, err := index.Digest()
	if err != nil {
		return v1.Hash{}, err
	}
	// A later build may take the given tag. Some registries then delete an image without a tag, although
	// `helm rollback` needs it.
	ownTag := tag.Tag("digest-" + digest.Hex[:12])
	for _, target := range []name.Tag{ownTag, tag} {
		if err := remote.WriteIndex(target, index, remote.WithAuthFromKeychain(authn.DefaultKeychain)); err != nil {
			return v1.Hash{}, pushError(tag, err)
		}
	}
	return digest, nil
}

// checkPush returns an error unless the user may push to each repository. It begins an upload, and cancels it.
func checkPush(repositories []string) error {
	for _, repository := range repositories {
		tag, err := name.NewTag(repository)
		if err != nil {
			return fmt.Errorf("%s is no repository: %w", repository, err)
		}
		if err := remote.CheckPushPermission(tag, authn.DefaultKeychain, remote.DefaultTransport); err != nil {
			return pushError(tag, err)
		}
	}
	return nil
}

// pushError adds the remedy to a registry's error.
func pushError(tag name.Tag, err error) error {
	status := 0
	if refusal, ok := errors.AsType[*transport.Error](err); ok {
		status = refusal.StatusCode
	}
	remedy := ""
	switch {
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		host := tag.RegistryStr()
		if host == name.DefaultRegistry {
			host = "docker.io" // Docker saves a login for index.docker.io under a name that the push doesn't read.
		}
		remedy = fmt.Sprintf("\nLog in as a user who may push there: docker login %[1]s\nWithout Docker: helm registry login --registry-config ~/.docker/config.json %[1]s", host)
	case status == http.StatusNotFound:
		remedy = "\nSome registries, such as Amazon ECR, need you to create the repository first."
	case errors.Is(err, http.ErrSchemeMismatch):
		remedy = "\nFor a registry without TLS, pass PLAIN_HTTP=1 to make deploy or make image-push."
	}
	return fmt.Errorf("push to %s: %w%s", tag.Context(), err, remedy)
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
