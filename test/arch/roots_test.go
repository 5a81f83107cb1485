package arch

import (
	"slices"
	"strings"
	"testing"
)

// The image has no CA files, and each program makes TLS connections to servers with public certificates.
func TestEveryProgramHasRootCertificates(t *testing.T) {
	tree, programs := load(t), 0
	for _, dir := range tree.Packages() {
		if !strings.HasPrefix(dir, "cmd/") {
			continue
		}
		programs++
		if !slices.ContainsFunc(tree.Imports(dir),
			func(i Import) bool { return i.Path == "golang.org/x/crypto/x509roots/fallback" }) {
			t.Errorf("%s doesn't import golang.org/x/crypto/x509roots/fallback", dir)
		}
	}
	if programs < 3 {
		t.Errorf("found %d programs", programs)
	}
}
