package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func entry(decision string, right access.Right, key string) Entry {
	e := For(access.Caller{Name: "token:ci"}, access.Need{Right: right, Namespace: "pay", Name: key})
	e.Decision = decision
	return e
}

// output runs a log on a fake clock while use runs.
func output(t *testing.T, use func(*Log)) string {
	var out bytes.Buffer
	bubble.Test(t, func(t *testing.T) {
		l := New(&out, "a")
		ctx, stop := context.WithCancel(t.Context())
		go l.Run(ctx)
		use(l)
		stop()
		synctest.Wait()
	})
	return out.String()
}

func TestLogSummarizesRepeatedDenials(t *testing.T) {
	got := output(t, func(l *Log) {
		for i := range 5 {
			e := entry(Refused, access.Read, "")
			e.RequestID = fmt.Sprint(i)
			l.Record(e)
		}
		time.Sleep(61 * time.Second)
		l.Record(entry(Refused, access.Read, "<a>\n"))
	})
	const common = `"who":"token:ci","right":"read","namespace":"pay"`
	want := `{"audit":true,"time":"2000-01-01T00:00:00Z","node":"a","requestID":"0",` + common + `,"prefix":"","decision":"refused","count":1}
{"audit":true,"time":"2000-01-01T00:01:00Z","node":"a",` + common + `,"prefix":"","decision":"refused","count":4}
{"audit":true,"time":"2000-01-01T00:01:01Z","node":"a",` + common + `,"key":"<a>\n","decision":"refused","count":1}
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestFloodIsCountedAndHidesNoChange(t *testing.T) {
	const refusals = 5000
	var total uint64
	got := output(t, func(l *Log) {
		for i := range refusals {
			l.Record(entry(Refused, access.Read, fmt.Sprint(i, strings.Repeat("x", 600))))
			synctest.Wait()
		}
		l.Record(entry(Allowed, access.Access, ""))
		if total = l.Dropped(); total != refusals-maxRepeatKeys {
			t.Errorf("%d dropped", total)
		}
	})
	for text := range strings.Lines(got) {
		var line Line
		if err := json.Unmarshal([]byte(text), &line); err != nil || len(line.Key) > maxFieldBytes {
			t.Fatalf("%s: %v", text, err)
		}
		total += line.Count
	}
	if changes := strings.Count(got, `"right":"access"`); total != refusals+1 || changes != 1 {
		t.Errorf("%d entries are written or dropped, with %d changes", total, changes)
	}
}

func TestRecordDoesNotBlockOnOutput(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		l := New(writer, "a")
		go l.Run(t.Context())
		for range 3000 {
			l.Record(entry(Allowed, access.Settings, ""))
			time.Sleep(10 * time.Millisecond)
		}
		reader.Close()
		synctest.Wait()
		if l.Dropped() != 3000 {
			t.Errorf("%d dropped", l.Dropped())
		}
	})
}
