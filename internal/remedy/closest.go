package remedy

import "strings"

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
