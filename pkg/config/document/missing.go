package document

import (
	"fmt"
	"slices"
	"strings"
)

// Coverage is what a render asked for, and what it found.
type Coverage struct {
	Prefix   string
	Overlays []string
	// Files are the requested keys, relative to each layer.
	Files []string
	// Counts has the number of keys found in each layer, the base first.
	Counts []int
	// Sources are the stored keys that Files found.
	Sources []string
}

// Warnings names each layer and file that adds nothing to the render. Nodes of 0.4.0 and
// earlier don't send these warnings, so a client derives the same lines from the reply.
func (c Coverage) Warnings() (lines []string) {
	lack := "matches no key"
	if len(c.Files) > 0 {
		lack = "has none of the requested files"
	}
	for i, layer := range append([]string{c.Prefix}, c.Overlays...) {
		isEmpty := i < len(c.Counts) && c.Counts[i] == 0
		switch {
		case i == 0 && isEmpty:
			lines = append(lines, fmt.Sprintf("prefix %s %s; check its spelling and the namespace", quoteKey(layer), lack))
		case isEmpty:
			lines = append(lines, fmt.Sprintf("overlay %s %s; %s", quoteKey(layer), lack, spellingRemedy("overlay", layer)))
		case i > 0 && strings.TrimSuffix(layer, "/") == strings.TrimSuffix(c.Prefix, "/"):
			lines = append(lines, fmt.Sprintf("overlay %s is the base itself; name another prefix, or remove it", quoteKey(layer)))
		}
	}
	for _, file := range c.Files {
		if !c.found(file) {
			lines = append(lines, fmt.Sprintf("key %s is in no layer; %s", quoteKey(file), spellingRemedy("key", file)))
		}
	}
	return lines
}

// found reports whether any layer has a file.
func (c Coverage) found(file string) bool {
	return slices.ContainsFunc(append([]string{c.Prefix}, c.Overlays...), func(layer string) bool {
		return slices.Contains(c.Sources, layer+file) || slices.Contains(c.Sources, layer+"/"+file)
	})
}

func spellingRemedy(parameter, value string) string {
	if strings.Contains(value, ",") {
		return "a comma doesn't separate names, so repeat " + parameter + " for each"
	}
	return "check its spelling"
}
