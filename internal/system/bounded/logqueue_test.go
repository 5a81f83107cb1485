package bounded

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// gatedOutput blocks until open is closed.
type gatedOutput struct {
	open chan struct{}
	text strings.Builder
}

func (g *gatedOutput) Write(line []byte) (int, error) {
	<-g.open
	return g.text.Write(line)
}

func TestLogQueueWritesBeforeReturning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var out strings.Builder
		fmt.Fprintln(NewLogQueue(&out), "line")
		if got := out.String(); got != "line\n" {
			t.Errorf("output = %q, want the line", got)
		}
	})
}

func TestLogQueueDropsWhileBlocked(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const lineBytes, surplus = 1024, 7
		const kept = 1 + maxLogQueueBytes/lineBytes // The output holds the first line.
		out := &gatedOutput{open: make(chan struct{})}
		q := NewLogQueue(out)
		q.ReportDropsTo(slog.New(slog.NewTextHandler(q, nil)))
		var want strings.Builder
		began := time.Now()
		for i := range kept + surplus {
			fmt.Fprintf(q, "%*d\n", lineBytes-1, i)
			if i < kept {
				fmt.Fprintf(&want, "%*d\n", lineBytes-1, i)
			}
		}
		q.Flush()
		if got := time.Since(began); got != logWriteTimeout+logFlushTimeout {
			t.Errorf("writes and Flush took %v, want %v", got, logWriteTimeout+logFlushTimeout)
		}
		if got := q.Dropped(); got != surplus {
			t.Errorf("Dropped() = %d, want %d", got, surplus)
		}
		close(out.open)
		synctest.Wait()
		rest, inOrder := strings.CutPrefix(out.text.String(), want.String())
		if !inOrder || !strings.HasSuffix(rest, "lines=7\n") {
			t.Errorf("output after the queued lines = %.200q, want a report of 7 lines", rest)
		}
	})
}
