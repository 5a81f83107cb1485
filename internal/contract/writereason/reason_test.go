package writereason_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/writereason"
	"github.com/conclave-dev/conclave/pkg/client"
)

// Each length of the message moves the cut by one byte.
func TestImportsNamesEverySourceOrReportsTheCut(t *testing.T) {
	var want []writereason.Source
	var causes []string
	for i := range 8 {
		source := writereason.Source{Namespace: strings.Repeat("n", 40), Channel: fmt.Sprint(strings.Repeat("c", 22), i)}
		want = append(want, source)
		causes = append(causes, writereason.Import(source.Channel+"-r7", source))
	}
	cuts := 0
	for length := 1; length <= 256; length++ {
		all := append([]string{strings.Repeat("m", length)}, causes...)
		reason := writereason.Join(all)
		got, isCut := writereason.Imports(reason)
		hasRoom := len(strings.Join(all, "; ")) <= client.MaxReasonBytes-4
		if isCut == hasRoom || (!isCut && !slices.Equal(got, want)) || len(reason) > client.MaxReasonBytes {
			t.Errorf("Imports(%q) = %v, %t; want a cut: %t", reason, got, isCut, !hasRoom)
		}
		if isCut {
			cuts++
		}
	}
	if cuts == 0 || cuts == 256 {
		t.Errorf("%d of 256 reasons are cut, want both kinds", cuts)
	}
}

func TestImportsReadsStoredReasons(t *testing.T) {
	kafka := []writereason.Source{{Namespace: "platform", Channel: "kafka"}}
	for reason, want := range map[string][]writereason.Source{
		"imported release kafka-r3 of platform/kafka":                             kafka,
		"commit 4f2a9c1 by Ann: Add; imported release kafka-r3 of platform/kafka": kafka,
		writereason.Reverted:                       nil,
		strings.Repeat("x", client.MaxReasonBytes): nil,
	} {
		if got, isCut := writereason.Imports(reason); !slices.Equal(got, want) || isCut {
			t.Errorf("Imports(%q) = %v, %t; want %v, false", reason, got, isCut, want)
		}
	}
}
