package document

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// excerptLead is how much of their common start two long texts keep before their first difference.
const excerptLead = 20

// distinguish returns two different texts as short lines that look different too.
func distinguish(old, next string) (string, string) {
	common := 0
	for common < min(len(old), len(next)) && old[common] == next[common] {
		common++
	}
	start := 0
	if max(len(old), len(next)) > shortTextBytes && common > shortTextBytes/2 {
		start = common - excerptLead
		for start > 0 && !utf8.RuneStart(old[start]) {
			start--
		}
	}
	quote := func(text string) string { return text }
	switch {
	case lookAlike(old, next):
		quote = strconv.QuoteToASCII
	case strings.ContainsFunc(old+next, unicode.IsControl), !utf8.ValidString(old), !utf8.ValidString(next), onlyBlanksDiffer(old, next):
		quote = strconv.Quote
	}
	return quote(excerpt(old, start)), quote(excerpt(next, start))
}

// excerpt returns up to shortTextBytes of a text, from an offset on. Dots mark what it leaves out.
func excerpt(text string, start int) string {
	end := min(len(text), start+shortTextBytes)
	for end < len(text) && end > start && !utf8.RuneStart(text[end]) {
		end--
	}
	part := text[start:end]
	if start > 0 {
		part = "..." + part
	}
	if end < len(text) {
		part += "..."
	}
	return part
}

func onlyBlanksDiffer(old, next string) bool {
	return strings.Join(strings.Fields(old), " ") == strings.Join(strings.Fields(next), " ")
}

// lookAlike reports whether two texts differ only in a separate accent, or in letters of
// different alphabets, such as the Latin and the Cyrillic a.
func lookAlike(old, next string) bool {
	a, b := []rune(old), []rune(next)
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	isAccent := func(r rune) bool { return unicode.Is(unicode.Mn, r) }
	if len(a)+len(b) <= 3 && strings.ContainsFunc(string(a)+string(b), isAccent) {
		return true
	}
	if len(a) != len(b) || len(a) == 0 {
		return false
	}
	for i := range a {
		otherAlphabet := unicode.IsLetter(a[i]) && unicode.IsLetter(b[i]) && unicode.Is(unicode.Latin, a[i]) != unicode.Is(unicode.Latin, b[i])
		if a[i] != b[i] && !otherAlphabet {
			return false
		}
	}
	return true
}

// absent stands for the place of an item that one of two lists lacks.
const absent = -1

// align calls pair with the places of the items that correspond in two lists. It takes linear
// time. Lists of the same length correspond by place, because their items were most likely edited.
func align[T comparable](old, next []T, pair func(i, j int)) {
	oldRest, nextRest := map[T]int{}, map[T]int{}
	for _, item := range old {
		oldRest[item]++
	}
	for _, item := range next {
		nextRest[item]++
	}
	i, j := 0, 0
	for i < len(old) || j < len(next) {
		surplus := (len(old) - i) - (len(next) - j)
		same := i < len(old) && j < len(next) && old[i] == next[j]
		switch {
		case surplus > 0 && !same && (j == len(next) || oldRest[next[j]] > 0):
			pair(i, absent)
			oldRest[old[i]]--
			i++
		case surplus < 0 && !same && (i == len(old) || nextRest[old[i]] > 0):
			pair(absent, j)
			nextRest[next[j]]--
			j++
		default:
			pair(i, j)
			oldRest[old[i]]--
			nextRest[next[j]]--
			i++
			j++
		}
	}
}
