package backup

import (
	"strings"
	"testing"
	"time"
)

func TestBackupProgressRewritesOneLine(t *testing.T) {
	var screen strings.Builder
	now := time.Now()
	m := &meter{out: &screen, now: func() time.Time { return now }}
	m.show("saving", 512, 0)
	m.show("saving", 1024, 0)
	now = now.Add(meterInterval)
	m.show("reading", 1<<20, 4<<20)
	m.clear()
	if want := "\rsaving 0.5 KiB\rreading 1.0 MiB of 4.0 MiB (25%)\r" + strings.Repeat(" ",
		32) + "\r"; screen.String() != want {
		t.Errorf("got %q, want %q", screen.String(), want)
	}
}
