package skipsyntax

import (
	"errors"
	"path"
	"slices"
	"strings"
)

// Patterns names files and folders, with the wildcards of a shell.
type Patterns []string

// Add checks a pattern, and adds it.
func (p *Patterns) Add(pattern string) error {
	// A pattern matches at any depth anyway, so a leading "**/" is dropped.
	pattern = strings.TrimPrefix(strings.Trim(path.Clean(pattern), "/"), "**/")
	if _, err := path.Match(pattern, ""); err != nil || pattern == "." || pattern == "" {
		return errors.New("use the name of a file or folder, with *, ? and [a-z] as in a shell")
	}
	*p = append(*p, pattern)
	return nil
}

// Match reports whether a pattern matches consecutive segments of a key at any depth, as "templates" does
// app/templates/a.yaml.
func (p *Patterns) Match(key string) bool {
	return slices.ContainsFunc(*p, func(pattern string) bool {
		segments := strings.Split(key, "/")
		for start := range segments {
			if MatchStart(pattern, segments[start:]) > 0 {
				return true
			}
		}
		return false
	})
}

// MatchStart returns how many of the first segments of a path a pattern matches, or 0.
func MatchStart(pattern string, segments []string) int {
	length := min(len(segments), 1+strings.Count(pattern, "/"))
	if matches, _ := path.Match(pattern, strings.Join(segments[:length], "/")); matches { // Add has checked the pattern.
		return length
	}
	return 0
}

var wildcards = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

// Literal returns the pattern that matches a path as it is written.
func Literal(name string) string { return wildcards.Replace(name) }
