package client_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/client"
)

// readerTable is the table of a leader that has led for an hour.
type readerTable struct {
	mu    sync.Mutex
	table *readertable.Table
}

func newReaderTable() *readerTable {
	return &readerTable{table: readertable.NewTable(1<<20, time.Now().Add(-time.Hour))}
}

func (r *readerTable) Report(report readertable.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.table.Add(&readertable.Batch{Reports: []readertable.Report{report}}, time.Now())
}

func (r *readerTable) List(_ context.Context, q readertable.Query) (readertable.Page, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.table.List(&q, time.Now()), nil
}

func TestFollowReportsEachVerdict(t *testing.T) {
	c := realServer(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	putAndWait := func(value string) (int, error) {
		revision, err := c.Put(ctx, "pay", "app/mode", []byte(value), client.PutOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return c.WaitReaders(ctx, "pay", client.WaitReadersOptions{Prefix: "app/", Revision: revision, AtLeast: 2})
	}
	following, stop := context.WithCancel(ctx)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop()
	for _, name := range []string{"lenient", "strict"} {
		readers.Go(func() {
			o := client.FollowOptions{RenderOptions: client.RenderOptions{Prefix: "app/", Reader: name}}
			err := c.Follow(following, "pay", o, func(_ context.Context, d *client.Document) error {
				if name == "strict" && strings.Contains(string(d.Bytes), "bad") {
					return errors.New("bad mode")
				}
				return nil
			})
			if !errors.Is(err, context.Canceled) {
				t.Errorf("Follow returned %v", err)
			}
		})
	}
	if n, err := putAndWait("good"); n != 2 || err != nil {
		t.Fatalf("a good value: %d readers, %v", n, err)
	}
	if _, err := putAndWait("bad"); err == nil || err.Error() != "revision 2 was rejected by strict (rejected: check)" {
		t.Fatalf("a bad value: %v", err)
	}
	if n, err := putAndWait("corrected"); n != 2 || err != nil {
		t.Fatalf("its correction: %d readers, %v", n, err)
	}
	stop()
	readers.Wait()
	if page, err := c.Readers(ctx, "pay", client.ReadersOptions{}); err != nil || page.Counts[client.ReaderLeaving] != 2 {
		t.Errorf("after the stop: %+v, %v", page, err)
	}
}

func TestFollowReportsAPanic(t *testing.T) {
	c := realServer(t)
	defer func() {
		cause := recover()
		page, err := c.Readers(t.Context(), "pay", client.ReadersOptions{})
		if cause != "boom" || err != nil || len(page.Readers) != 1 || page.Readers[0].Reason != client.ReasonCrash {
			t.Errorf("panic %v, readers %+v, %v", cause, page, err)
		}
	}()
	o := client.FollowOptions{RenderOptions: client.RenderOptions{Reader: "a"}}
	t.Error(c.Follow(t.Context(), "pay", o, func(context.Context, *client.Document) error { panic("boom") }))
}
