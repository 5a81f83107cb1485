package command

import (
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/format/exchange"
)

// SkipSyntax holds the patterns of --skip-syntax.
type SkipSyntax []string

// SkipSyntaxFlag adds the flag that exempts files from the syntax check.
func SkipSyntaxFlag(cmd *cobra.Command, skip *SkipSyntax) {
	cmd.Flags().Var(skip, "skip-syntax", "don't check the syntax of files or folders that match, such as templates or '*.tpl.yaml'; repeat for more")
}

// Set adds a pattern.
func (s *SkipSyntax) Set(pattern string) error {
	// A pattern matches at any depth anyway, so a leading "**/" is dropped.
	pattern = strings.TrimPrefix(strings.Trim(path.Clean(pattern), "/"), "**/")
	if _, err := path.Match(pattern, ""); err != nil || pattern == "." || pattern == "" {
		return errors.New("use the name of a file or folder, with *, ? and [a-z] as in a shell")
	}
	*s = append(*s, pattern)
	return nil
}

func (s *SkipSyntax) String() string { return strings.Join(*s, " ") }

// Type names the flag's value in the help.
func (*SkipSyntax) Type() string { return "pattern" }

// Matches reports whether a pattern matches an item: consecutive segments of its key at any depth, as
// "templates" matches app/templates/a.yaml. A pattern with a slash also matches the start of the file's path as
// the user wrote it.
func (s *SkipSyntax) Matches(prefix string, item exchange.Item) bool {
	key := strings.Split(prefix+item.Key, "/")
	file := strings.Split(strings.TrimPrefix(filepath.ToSlash(item.Origin), "/"), "/")
	return slices.ContainsFunc(*s, func(pattern string) bool {
		for start := range key {
			if startsWith(key[start:], pattern) {
				return true
			}
		}
		return strings.Contains(pattern, "/") && startsWith(file, pattern)
	})
}

// startsWith reports whether pattern matches the first segments of a path.
func startsWith(segments []string, pattern string) bool {
	length := min(len(segments), 1+strings.Count(pattern, "/"))
	matches, _ := path.Match(pattern, strings.Join(segments[:length], "/")) // Set has checked the pattern.
	return matches
}
