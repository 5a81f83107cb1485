package diskkey

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func line(k Key) string { return base64.StdEncoding.EncodeToString(k[:]) }

func TestParseKeepsTheOrderAndSkipsComments(t *testing.T) {
	keys, err := Parse([]byte("\ufeff# new\r\n" + line(Key{2}) + "\r\n\n " + line(Key{1}) + "\n" + line(Key{2})))
	if err != nil || !slices.Equal(keys, []Key{{2}, {1}}) {
		t.Errorf("got %v, %v", keys, err)
	}
}

func TestAKeyPrintsAsTheStartOfItsSHA256(t *testing.T) {
	if got := fmt.Sprint(Key{}); got != "66687aadf862bd77" {
		t.Error(got)
	}
}

func TestParseNamesTheMistakeAndQuotesNoKey(t *testing.T) {
	good, nine := line(Key{7, 7, 7}), ""
	for n := range byte(9) {
		nine += line(Key{n}) + "\n"
	}
	for text, want := range map[string]string{
		"\n":                      "holds no key",
		good + "\n" + good + good: "line 2 is not one base64 key",
		good[:24]:                 "line 1 holds 18 bytes",
		nine:                      "holds 9 keys",
		strings.Repeat("#", 5000): "exceeds 4096 bytes",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), good[:8]) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
