package command

import (
	"strings"
	"testing"
	"time"
)

func TestSavedFileNameHasThePrefixAndTheTime(t *testing.T) {
	now := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	for prefix, want := range map[string]string{
		"":                             "pay-20260304T050607Z.jsonl",
		"a/b/":                         "pay-a-b-20260304T050607Z.jsonl",
		"../$(x)/":                     "pay-..---x--20260304T050607Z.jsonl",
		strings.Repeat("k", 500) + "/": "pay-" + strings.Repeat("k", 196) + "-20260304T050607Z.jsonl",
	} {
		if got := savedFileName("pay", prefix, now); got != want {
			t.Errorf("the file for the prefix %q is %q, want %q", prefix, got, want)
		}
	}
}
