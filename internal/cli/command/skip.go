package command

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/document/skipsyntax"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

// SkipSyntax holds the patterns of --skip-syntax.
type SkipSyntax struct{ patterns skipsyntax.Patterns }

// SkipSyntaxFlag adds the flag that exempts files from the syntax check.
func SkipSyntaxFlag(cmd *cobra.Command, skip *SkipSyntax) {
	cmd.Flags().Var(skip, "skip-syntax", "don't check the syntax of files or folders that match, such as templates or '*.tpl.yaml'; repeat for more")
}

// Set adds a pattern.
func (s *SkipSyntax) Set(pattern string) error { return s.patterns.Add(pattern) }

func (s *SkipSyntax) String() string { return strings.Join(s.patterns, " ") }

// Type names the flag's value in the help.
func (*SkipSyntax) Type() string { return "pattern" }

// Matches reports whether a pattern matches an item: consecutive segments of its key at any depth, as
// "templates" matches app/templates/a.yaml. A pattern with a slash also matches the start of the file's path as
// the user wrote it.
func (s *SkipSyntax) Matches(prefix string, item exchange.Item) bool {
	return s.patterns.Match(prefix+item.Key) || s.keyPatternByPath(prefix, item) != ""
}

// keyPatternByPath returns the part of an item's key that stands for a pattern's match of the file's path, or "".
func (s *SkipSyntax) keyPatternByPath(prefix string, item exchange.Item) string {
	for _, pattern := range s.patterns {
		file := strings.Split(strings.TrimPrefix(filepath.ToSlash(item.Origin), "/"), "/")
		matched := skipsyntax.MatchStart(pattern, file)
		if matched == 0 || !strings.Contains(pattern, "/") {
			continue
		}
		key := strings.Split(prefix+item.Key, "/")
		if length := len(key) - (len(file) - matched); length > 0 {
			return skipsyntax.Literal(strings.Join(key[:length], "/"))
		}
		return "*" // The match contains the whole source.
	}
	return ""
}

// Apply returns a context whose writes exempt the matching items from the node's syntax check. A node knows only keys,
// so it gets a further pattern for each match of a path.
func (s *SkipSyntax) Apply(ctx context.Context, prefix string, items []exchange.Item) context.Context {
	patterns := slices.Clone(s.patterns)
	for _, item := range items {
		if pattern := s.keyPatternByPath(prefix, item); pattern != "" && !patterns.Match(prefix+item.Key) {
			patterns = append(patterns, pattern)
		}
	}
	return client.WithSkipSyntax(ctx, patterns...)
}
