package layered_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/format/layered"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

func TestCostOfLostSectionsGrowsWithTheirNumber(t *testing.T) {
	allocationsFor := func(sections int) float64 {
		var filled, bare strings.Builder
		for i := range sections {
			fmt.Fprintf(&filled, "service%d: {port: 1}\n", i)
			fmt.Fprintf(&bare, "service%d:\n", i)
		}
		base := document.Part{Key: "base/a.yaml", Value: []byte(filled.String())}
		overlay := document.Part{Key: "prod/a.yaml", Value: []byte(bare.String())}
		never := func(string) bool { return false }
		return testing.AllocsPerRun(1, func() {
			f := layered.HarmFinder{Workspace: new(document.Workspace), IsSensitive: never, IsTemplate: never}
			f.CheckMerge(layered.Merge{Before: []document.Part{base}, After: []document.Part{base, overlay}}, false)
			if len(f.Harms) != sections {
				t.Fatalf("got %d harms, want %d", len(f.Harms), sections)
			}
		})
	}
	if few, many := allocationsFor(20), allocationsFor(200); many > 15*few {
		t.Errorf("200 sections take %.0f allocations and 20 take %.0f, want at most 15 times as many", many, few)
	}
}
