package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/protect"
)

// readManifests reads files and folders, or standard input if there are none.
func readManifests(env *command.Env, paths []string) (*protect.Manifests, error) {
	if len(paths) == 0 {
		paths = []string{"-"}
	}
	if slices.Contains(paths, "-") && command.IsTerminal(env.Stdin) {
		return nil, errors.New("the manifests are missing; name a FILE, or pipe in the output of helm template or kubectl kustomize")
	}
	var files []string
	for _, path := range paths {
		found, err := manifestFiles(path)
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	manifests := new(protect.Manifests)
	size := 0
	for _, file := range files {
		in, err := env.ReadInput(file, "manifests", protect.MaxInputBytes)
		if err != nil {
			return nil, err
		}
		size += len(in.Data)
		if size > protect.MaxInputBytes {
			return nil, fmt.Errorf("with %s, the manifests exceed %d MiB; pass those of one application",
				in.Name, protect.MaxInputBytes>>20)
		}
		if err := manifests.Add(in.Name, in.Data); err != nil {
			return nil, err
		}
	}
	return manifests, nil
}

// manifestFiles returns the files that kubectl apply -f reads for a path. Like kubectl, it skips subfolders.
func manifestFiles(path string) (files []string, _ error) {
	info, err := os.Stat(path)
	isFolder := err == nil && info.IsDir() && path != "-"
	if !isFolder {
		return []string{path}, nil // ReadInput explains a missing file.
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		switch entry.Name() {
		case "Chart.yaml":
			return nil, fmt.Errorf("%s is a chart; pipe in the output of helm template", path)
		case "kustomization.yaml", "kustomization.yml", "Kustomization":
			return nil, fmt.Errorf("%s is a kustomization; pipe in the output of kubectl kustomize", path)
		}
		if !entry.IsDir() && slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(entry.Name())) {
			files = append(files, filepath.Join(path, entry.Name()))
		}
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s has no .yaml, .yml or .json file; name each folder that has manifests", path)
	}
	return files, nil
}
