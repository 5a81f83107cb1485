package harness

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// NodeWithoutRaise returns the path of a node program that leaves an older store at its feature level. A test can read
// such a store as it was recorded, but must not write to it. The product has no switch for this, so the program is
// built from an edited copy of one file.
func NodeWithoutRaise(t testing.TB) string {
	t.Helper()
	path, err := buildWithoutRaise()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

var buildWithoutRaise = sync.OnceValues(func() (string, error) {
	const comparison, never = "FeatureLevel < feature.MinLevel", "FeatureLevel < feature.FirstLevel"
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	original := filepath.Join(root, "internal", "node", "ops", "settings", "raise.go")
	source, err := os.ReadFile(original)
	if err != nil {
		return "", err
	}
	if count := strings.Count(string(source), comparison); count != 1 {
		return "", fmt.Errorf("%s has %q %d times, want 1; update NodeWithoutRaise", original, comparison, count)
	}
	dir, err := os.MkdirTemp("", "without-raise")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(dir) }() // Nothing reads a leftover.
	edited, overlay := filepath.Join(dir, "raise.go"), filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(edited, []byte(strings.Replace(string(source), comparison, never, 1)), 0o600); err != nil {
		return "", err
	}
	replacements, err := json.Marshal(map[string]any{"Replace": map[string]string{original: edited}})
	if err != nil {
		return "", err
	}
	if err := os.WriteFile(overlay, replacements, 0o600); err != nil {
		return "", err
	}
	return build("node-without-raise", "-overlay", overlay, "./cmd/node")
})
