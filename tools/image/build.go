package main

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// programs lists the image's files.
var programs = []string{"conclave", "node", "operator"}

// architectures maps an executable's machine to the architecture's name in an image.
var architectures = map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}

// epoch is the time of the image and its files. The real time would change the digest with each build.
var epoch = time.Unix(0, 0).UTC()

// buildImage returns the image of the programs in a folder.
func buildImage(version, folder string) (v1.Image, error) {
	architecture, err := commonArchitecture(folder)
	if err != nil {
		return nil, err
	}
	layer, err := buildLayer(folder)
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err = mutate.ConfigFile(base, &v1.ConfigFile{
		OS:           "linux",
		Architecture: architecture,
		Created:      v1.Time{Time: epoch},
		RootFS:       v1.RootFS{Type: "layers"},
		Config:       containerConfig(version),
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(base, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: epoch}}})
}

func containerConfig(version string) v1.Config {
	const label = "org.opencontainers.image."
	return v1.Config{
		User: "65532:65532",
		Cmd:  []string{"/node"},
		// Docker and buildah add this variable to an image that is built from scratch.
		Env: []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
		Labels: map[string]string{
			label + "title":       "Conclave",
			label + "description": "A replicated configuration service for Kubernetes: node, operator and command line",
			label + "licenses":    "Apache-2.0",
			label + "source":      "https://github.com/conclave-dev/conclave",
			label + "version":     version,
		},
	}
}

// buildLayer returns a layer with the programs in its root, which every user may run.
func buildLayer(folder string) (v1.Layer, error) {
	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)
	for _, name := range programs {
		content, err := os.ReadFile(filepath.Join(folder, name))
		if err != nil {
			return nil, err
		}
		header := &tar.Header{Name: name, Mode: 0o755, Size: int64(len(content)), ModTime: epoch}
		if err := writer.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := writer.Write(content); err != nil {
			return nil, err
		}
	}
	if err := writer.Close(); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
}

// commonArchitecture returns the architecture that all programs in a folder are built for.
func commonArchitecture(folder string) (string, error) {
	common := ""
	for _, name := range programs {
		architecture, err := architectureOf(filepath.Join(folder, name))
		if err != nil {
			return "", err
		}
		if common != "" && architecture != common {
			return "", fmt.Errorf("%s has programs for %s and for %s; build all for one", folder, common, architecture)
		}
		common = architecture
	}
	return common, nil
}

// architectureOf returns a program's architecture. It refuses a program that can't start in an empty file system.
func architectureOf(program string) (string, error) {
	const remedy = "build it with GOOS=linux and CGO_ENABLED=0"
	file, err := elf.Open(program)
	if err != nil {
		return "", fmt.Errorf("%s is no Linux program (%w); %s", program, err, remedy)
	}
	defer func() { _ = file.Close() }()
	for _, segment := range file.Progs {
		if segment.Type == elf.PT_INTERP {
			return "", fmt.Errorf("%s needs shared libraries, which the image lacks; %s", program, remedy)
		}
	}
	architecture, known := architectures[file.Machine]
	if !known {
		return "", fmt.Errorf("%s is built for %s; build it for amd64 or arm64", program, file.Machine)
	}
	return architecture, nil
}
