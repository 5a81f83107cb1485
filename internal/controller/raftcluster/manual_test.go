package raftcluster

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestTheManualsManifestsAreAdmittedUnderTheRestrictedProfile(t *testing.T) {
	tier.Long(t)
	bareAPIServer(t)
	kubectl := filepath.Join(os.Getenv(assetsVariable), "kubectl")
	mustRun(t, kubectl, "label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
	builtIn := regexp.MustCompile("```yaml\n(apiVersion: (?:networking.k8s.io/)?v1\n[^`]*)```")
	for _, page := range []string{"backups.md", "platforms.md"} {
		text, err := os.ReadFile("../../../docs/operate/" + page)
		noError(t, err)
		var manifests []string
		for _, match := range builtIn.FindAllStringSubmatch(string(text), -1) {
			manifests = append(manifests, strings.ReplaceAll(match[1], "NAME", "name"))
		}
		file := filepath.Join(t.TempDir(), "manifests.yaml")
		noError(t, os.WriteFile(file, []byte(strings.Join(manifests, "---\n")), 0o600))
		mustRun(t, kubectl, "create", "--filename", file) // It also fails for an empty file.
	}
}
