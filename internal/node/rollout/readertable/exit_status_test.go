package readertable

import "testing"

func TestParseFactsAcceptsAnyExitStatus(t *testing.T) {
	for text, want := range map[string]uint8{"3": 3, "255": 255, "256": 0, "-1": 0, "ok": 0, "1; x-status=2": 2} {
		facts, err := ParseFacts("kind=agent; x-status="+text, Rejected)
		if got := facts.Pack().ExitStatus; err != nil || got != want {
			t.Errorf("%s gives %d and %v, want %d", text, got, err, want)
		}
	}
}
