package layered

import (
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
)

// CoverageWarnings returns c.Warnings. If a reader has asked for an overlay that is named for its layer, and gets
// nothing from the base, it advises adding the base's file besides correcting the prefix. It uses only the
// request and its sources, so no other key is revealed.
func CoverageWarnings(c document.Coverage) []string {
	warnings := c.Warnings()
	if len(c.Counts) == 0 || c.Counts[0] > 0 {
		return warnings
	}
	if name := overlayWithoutBase(c); name != "" {
		// The first warning is about the empty base.
		warnings[0] = fmt.Sprintf("%+.100q is named for its layer, but this render has no file of prefix %+.100q; correct the prefix, add the file that it overrides as the first key, or deliver all files",
			name, c.Prefix)
	}
	return warnings
}

// overlayWithoutBase returns a requested file that is named for the layer that has it, and overrides no other requested
// file. It returns "" if there is none.
func overlayWithoutBase(c document.Coverage) string {
	for _, overlay := range c.Overlays {
		layer := strings.TrimSuffix(overlay, "/") + "/"
		for _, name := range c.Files {
			isBase := func(file string) bool { return file != name && MayOverride(layer, name, file) }
			isSource := slices.Contains(c.Sources, layer+name)
			if isSource && isNamedFor(layer, name) && !slices.ContainsFunc(c.Files, isBase) {
				return name
			}
		}
	}
	return ""
}
