package rendercache

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
)

func TestWarningsAndSourcesFitHeaderLimit(t *testing.T) {
	warnings := slices.Repeat([]string{strings.Repeat("w", 300)}, 20)
	for sources, kept := range map[int]int{0: 9, maxSourcesBytes: 0} {
		got := remedy.TruncateWarnings(warnings, maxListedBytes-sources, "render fewer keys")
		size := sources + len(strings.Join(got, "")) + len(got)*len("Conclave-Warning: \r\n")
		if len(got) != kept+1 || size > maxListedBytes || !strings.Contains(got[kept], "more warnings") {
			t.Errorf("TruncateWarnings beside %d bytes of sources = %.40q, %d bytes in all; want %d warnings and a count of the rest, in %d bytes",
				sources, got, size, kept, maxListedBytes)
		}
	}
}

func TestARenderStopsWhenItsCallerLeaves(t *testing.T) {
	left, steps := make(chan struct{}), 0
	c := New(&document.Workspace{Reserve: func(int64) (func(), error) {
		if steps++; steps == 1 {
			close(left)
		}
		return func() {}, nil
	}}, nil, 0)
	source := document.Part{Key: "a.json", Value: []byte(`{"a":"` + strings.Repeat("x", 1<<20) + `"}`)}
	_, err := Key{Files: "a.json"}.runRenderer(&document.Workspace{Reserve: c.reserveUntil(left)},
		[]document.Layer{{Parts: []document.Part{source, source}}})
	if !errors.Is(err, ErrAbandoned) || steps != 1 {
		t.Errorf("runRenderer = %v after %d reservations, want ErrAbandoned after 1", err, steps)
	}
}
