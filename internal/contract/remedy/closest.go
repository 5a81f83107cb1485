package remedy

import (
	"slices"
	"strings"
	"unicode"
)

// Closest returns the name that a mistyped word most likely means, or "". It ignores the letter case, and allows one
// edit, or two in a word of six bytes or more.
func Closest(word string, names []string) string {
	limit := 1
	if len(word) >= 6 {
		limit = 2
	}
	closest := ""
	for _, name := range names {
		if len(word) > len(name)+limit || len(name) > len(word)+limit {
			continue
		}
		distance := editDistance(strings.ToLower(word), strings.ToLower(name))
		if distance <= limit {
			closest = name
			limit = distance - 1
		}
	}
	return closest
}

// IsTypo reports whether a name is probably a mistyped other name. It is stricter than Closest, because a command
// refuses on its word. The names may differ in letter case and separators, or by one edit of letters in one word. Names
// of a series don't count, such as node-1 and node-2, zone-a and zone-b, or prod-uk and prod-us.
func IsTypo(name, other string) bool {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	a := strings.FieldsFunc(strings.ToLower(name), isSeparator)
	b := strings.FieldsFunc(strings.ToLower(other), isSeparator)
	if strings.Join(a, "") == strings.Join(b, "") {
		return name != other
	}
	if len(a) != len(b) {
		return false
	}
	typos := 0
	for i := range a {
		if a[i] == b[i] {
			continue
		}
		if !isMistypedWord(a[i], b[i]) {
			return false
		}
		typos++
	}
	return typos == 1
}

// isMistypedWord reports whether one edit of letters turns a into b. In a word of three letters, only a swap counts.
// A word with a digit is a code, such as use1 and usw1, and last letters up to f count a series, such as nodea.
func isMistypedWord(a, b string) bool {
	isSeries := a[:len(a)-1] == b[:len(b)-1] && max(a[len(a)-1], b[len(b)-1]) <= 'f'
	if isSeries || strings.ContainsFunc(a+b, unicode.IsDigit) {
		return false
	}
	sameLetters := slices.Equal(slices.Sorted(slices.Values([]byte(a))), slices.Sorted(slices.Values([]byte(b))))
	length := max(len(a), len(b))
	return editDistance(a, b) == 1 && (length > 3 || (length == 3 && sameLetters))
}

// editDistance counts the insertions, deletions, replacements and swaps of neighbouring bytes that turn a into b.
func editDistance(a, b string) int {
	// distances[i][j] is the distance between a[:i] and b[:j].
	distances := make([][]int, len(a)+1)
	for i := range distances {
		row := make([]int, len(b)+1)
		distances[i] = row
		for j := range row {
			switch {
			case i == 0 || j == 0:
				row[j] = i + j
			case a[i-1] == b[j-1]:
				row[j] = distances[i-1][j-1]
			default:
				row[j] = 1 + min(row[j-1], distances[i-1][j], distances[i-1][j-1])
			}
			isSwap := i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]
			if isSwap {
				row[j] = min(row[j], 1+distances[i-2][j-2])
			}
		}
	}
	return distances[len(a)][len(b)]
}
