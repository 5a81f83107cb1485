package dist

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"testing"

	"go.yaml.in/yaml/v3"
)

// manifests maps the name of a file with dependencies to its ecosystem in Dependabot.
var manifests = map[string]string{
	"go.mod": "gomod", "package.json": "npm", "Dockerfile": "docker", "action.yaml": "github-actions",
}

func TestDependabotWatchesEveryManifest(t *testing.T) {
	tree := os.DirFS("../../..")
	watched := watchedDirectories(t, tree)
	found := 0
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		generated := entry.Name() == "node_modules" || slices.Contains([]string{".git", "bin", "data", "dist"}, name)
		if generated && entry.IsDir() {
			return fs.SkipDir
		}
		ecosystem, ok := manifests[entry.Name()]
		if !ok {
			return nil
		}
		found++
		if dir := path.Dir("/" + name); !slices.Contains(watched[ecosystem], dir) {
			t.Errorf("add %s to the directories of %s in .github/dependabot.yml", dir, ecosystem)
		}
		return nil
	})
	if err != nil || found < len(manifests) {
		t.Fatalf("found %d manifests: %v", found, err)
	}
}

// watchedDirectories returns the directories of each ecosystem.
func watchedDirectories(t *testing.T, tree fs.FS) map[string][]string {
	t.Helper()
	text, err := fs.ReadFile(tree, ".github/dependabot.yml")
	if err != nil {
		t.Fatal(err)
	}
	var config struct {
		Updates []struct {
			Ecosystem   string `yaml:"package-ecosystem"`
			Directories []string
		}
	}
	if err := yaml.Unmarshal(text, &config); err != nil {
		t.Fatal(err)
	}
	watched := map[string][]string{}
	for _, update := range config.Updates {
		watched[update.Ecosystem] = append(watched[update.Ecosystem], update.Directories...)
	}
	return watched
}
