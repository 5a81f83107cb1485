package client_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func TestAStreamThatIsNotWholeSaysSo(t *testing.T) {
	for name, c := range map[string]struct{ body, says string }{
		"cut between lines": {`{"key":"a"}` + "\n", "cut off after 1 entries"},
		"cut in a line":     {`{"key":"a"}` + "\n" + `{"key"`, "unexpected EOF"},
		"an entry lost": {`{"key":"a"}` + "\n" + `{"end":true,"revision":4,"entries":2}` + "\n",
			"expected 2 entries, got 1"},
		"no JSON":          {"<html>\n", "decode entry 1"},
		"a line of no end": {strings.Repeat(" ", 64<<20+1), "longer than 67108864 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			store := connect(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/x-ndjson")
				_, _ = w.Write([]byte(c.body)) // the client may leave before the end
			}))
			var last error
			for entry, err := range store.Entries(t.Context(), "pay", client.ListOptions{}) {
				if last = err; err == nil && entry.Key != "a" {
					t.Errorf("got %+v", entry)
				}
			}
			if last == nil || !strings.Contains(last.Error(), c.says) {
				t.Errorf("the stream ended with %v, want %q", last, c.says)
			}
		})
	}
}

func TestStreamIdleTimeout(t *testing.T) {
	c, err := client.New(client.Options{Endpoints: []string{serve(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, `{"key":"a"}`)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})}, AttemptTimeout: 500 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var last error
	for _, err := range c.Entries(t.Context(), "pay", client.ListOptions{}) {
		last = err
	}
	if last == nil || !strings.Contains(last.Error(), "stopped sending") {
		t.Errorf("the stream ended with %v, want that the node stopped sending", last)
	}
}

// TestStreamToleratesSlowLine sends one line over several minutes, with gaps that are shorter than every idle
// timeout.
func TestStreamToleratesSlowLine(t *testing.T) {
	const pieces = 30
	bubble.Test(t, func(t *testing.T) {
		connections := 0
		slow := func(w http.ResponseWriter, r *http.Request) {
			connections++
			before, after := `{"key":"a","text":"`, "\"}\n"+`{"end":true,"revision":4,"entries":1}`+"\n"
			if strings.HasPrefix(r.URL.Path, "/v1/watch/") {
				before, after = "id: 4\nevent: change\ndata: "+`[{"op":"put","key":"a","revision":4,"text":"`, "\"}]\n\n"
			}
			fmt.Fprint(w, before)
			for range pieces {
				time.Sleep(10 * time.Second)
				fmt.Fprint(w, strings.Repeat("v", 10_000))
			}
			fmt.Fprint(w, after)
		}
		store := members{"a": slow}.client(t, client.Options{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		for entry, err := range store.Entries(ctx, "pay", client.ListOptions{Values: true}) {
			if err != nil || len(entry.Value) != pieces*10_000 {
				t.Errorf("Entries yielded %v", err)
			}
		}
		for event, err := range store.Watch(ctx, "pay", client.WatchOptions{From: 3}) {
			if err != nil || event.Revision != 4 || len(event.Changes[0].Entry.Value) != pieces*10_000 {
				t.Errorf("Watch yielded %v", err)
			}
			break
		}
		if connections != 2 {
			t.Errorf("it took %d connections, want one for each", connections)
		}
	})
}
