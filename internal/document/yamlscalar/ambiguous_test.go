package yamlscalar

import (
	"strings"
	"testing"
)

func TestIsAmbiguousWithEachFirstCharacter(t *testing.T) {
	for want, scalars := range map[bool]string{
		true:  "y Yes no N on Off +0755 -0b1 .5e3 089 1_0 2024-01-31 3e3 4:30 5e1 6e1 7e1 8e1 9e1",
		false: " a yellow 1 1.5 -1 _1 e3",
	} {
		for scalar := range strings.SplitSeq(scalars, " ") {
			if got := IsAmbiguous(scalar); got != want {
				t.Errorf("IsAmbiguous(%q) = %v, want %v", scalar, got, want)
			}
		}
	}
}
