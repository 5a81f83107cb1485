package httpapi_test

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestLargeEnvelopeHasItsLength(t *testing.T) {
	var everyCharacter strings.Builder
	for character := range rune(0x3000) {
		everyCharacter.WriteRune(character)
	}
	everyCharacter.WriteRune(utf8.RuneError)
	everyCharacter.WriteRune(unicode.MaxRune)
	a := newAPI(t, nil)
	base := a.serve()
	for name, value := range map[string]string{
		"plain":      strings.Repeat("a", 100_000),
		"characters": strings.Repeat(everyCharacter.String(), 3),
		"escapes":    strings.Repeat("\x00", 20_000),
		"binary":     strings.Repeat("\xff", 100_000),
		"padded":     strings.Repeat("\xff", 100_001),
	} {
		a.put(name, value)
		// send fails if the body is shorter or longer than its Content-Length.
		got := send(t, base, request{method: http.MethodGet, target: "/v1/kv/pay/" + name + "?meta=1"})
		got.wantHeader(t, map[string]string{"Content-Length": strconv.Itoa(len(got.body))})
		if !strings.HasSuffix(got.body, `"}`) {
			t.Errorf("%s: the body ends with %q, want a whole envelope", name, got.body[len(got.body)-20:])
		}
	}
}
