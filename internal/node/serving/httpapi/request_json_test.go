package httpapi

import (
	"runtime"
	"strings"
	"testing"
)

// TestUnknownNamesTakeNoMemory reads an object of half a million names, which a
// decoder that looks for repeated ones would remember.
func TestUnknownNamesTakeNoMemory(t *testing.T) {
	var text strings.Builder
	text.WriteString(`{"items":[]`)
	for i := range 500_000 {
		text.WriteString(`,"`)
		for ; i > 0; i /= 26 {
			text.WriteByte(byte('a' + i%26))
		}
		text.WriteString(`":1`)
	}
	text.WriteByte('}')
	data := []byte(text.String())
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := decodeJSON(data, &batchBody{})
	runtime.ReadMemStats(&after)
	if err == nil || !strings.Contains(err.Error(), "unknown field") {
		t.Errorf("error %v, want one of an unknown field", err)
	}
	if took := after.TotalAlloc - before.TotalAlloc; took > 1<<20 {
		t.Errorf("allocated %d KiB for a body of %d KiB, want at most 1024 KiB", took>>10, len(data)>>10)
	}
}
