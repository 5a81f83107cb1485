package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/internal/node"
)

// pagePart returns the text of a page from one marker to the next.
func pagePart(t *testing.T, name, from, to string) string {
	t.Helper()
	page, err := os.ReadFile("../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(page), from)
	if !found {
		t.Fatalf("%s has no %q", name, from)
	}
	part, _, _ := strings.Cut(rest, to)
	return part
}

func TestNodesPageListsEveryFlag(t *testing.T) {
	listed := regexp.MustCompile(`--[a-z][a-z-]*`).
		FindAllString(pagePart(t, "docs/reference/node.md", "| flag |", "\n\n"), -1)
	slices.Sort(listed)
	listed = slices.Compact(listed)
	var declared []string
	newRunCommand().Flags().VisitAll(func(f *pflag.Flag) { declared = append(declared, "--"+f.Name) })
	if !slices.Equal(listed, declared) {
		t.Errorf("docs/reference/node.md lists\n%s\nbut the flags are\n%s", listed, declared)
	}
}

func TestNodesPageHasAValidConfigFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(path, []byte(pagePart(t, "docs/operate/nodes.md", "```yaml\n", "```")), 0o600); err != nil {
		t.Fatal(err)
	}
	var s settings
	var c cobra.Command
	s.addFlags(&c)
	if _, err := readConfig(path, c.Flags()); err != nil {
		t.Fatal(err)
	}
	peers, err := node.ParsePeers(s.initialPeers)
	if err != nil {
		t.Fatal(err)
	}
	s.options.InitialPeers = peers
	if err := s.options.Validate(); err != nil {
		t.Error(err)
	}
}
