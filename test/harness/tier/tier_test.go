package tier

import (
	"slices"
	"testing"
)

func TestEachRunIncludesItsTiers(t *testing.T) {
	for _, row := range []struct {
		run   Name
		short bool
		want  []Name
	}{
		{"", true, nil},
		{"", false, []Name{NameCI, NameLong}},
		{NameShort, true, nil},
		{NameCI, true, []Name{NameCI}},
		{NameLong, false, []Name{NameLong}},
		{NameRelease, false, []Name{NameCI, NameLong, NameRelease}},
	} {
		for _, own := range []Name{NameCI, NameLong, NameRelease} {
			got, err := includes(row.run, row.short, own)
			if err != nil || got != slices.Contains(row.want, own) {
				t.Errorf("%+v includes %s: %v, %v", row, own, got, err)
			}
		}
	}
	if _, err := includes("lonng", false, NameLong); err == nil {
		t.Error("a misspelled tier is no error")
	}
}

// recordingTB records whether a test was skipped or failed.
type recordingTB struct {
	testing.TB
	how string
}

func (e *recordingTB) Skip(...any)           { e.how = "skipped" }
func (e *recordingTB) Fatalf(string, ...any) { e.how = "failed" }

func TestAMissingProgramFailsOnlyAStrictRun(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for strict, want := range map[string]string{"": "skipped", "0": "skipped", "1": "failed"} {
		t.Setenv(StrictVariable, strict)
		e := &recordingTB{TB: t}
		Program(e, "prometheus", "Debian: prometheus")
		if e.how != want {
			t.Errorf("STRICT=%s: the test %s, want %s", strict, e.how, want)
		}
	}
}
