package backup

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

// meterInterval is the least time between two updates of the progress line.
const meterInterval = 200 * time.Millisecond

// meter shows a transfer's progress on one line of a terminal.
type meter struct {
	out io.Writer
	now func() time.Time

	mu sync.Mutex
	// last is the time of the last update.
	last time.Time
	// width is the length of the longest line since the last clear. Shorter lines are padded to overwrite it.
	width int
}

func newMeter(env *command.Env) *meter {
	if file, ok := env.RawErr.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		return &meter{out: file, now: time.Now}
	}
	return &meter{out: io.Discard, now: time.Now}
}

// show updates the line. A total of 0 is unknown.
func (m *meter) show(verb string, done, total int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.now().Sub(m.last) < meterInterval {
		return
	}
	line := verb + " " + roundedSize(done)
	if total > 0 {
		line += fmt.Sprintf(" of %s (%d%%)", roundedSize(total), 100*done/total)
	}
	m.last, m.width = m.now(), max(m.width, len(line))
	fmt.Fprintf(m.out, "\r%-*s", m.width, line)
}

// clear erases the line.
func (m *meter) clear() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.width > 0 {
		fmt.Fprintf(m.out, "\r%*s\r", m.width, "")
		m.width = 0
	}
}

func roundedSize(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%.1f KiB", float64(bytes)/(1<<10))
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}
