package agent

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// leaderlessAtExit serves a document, but fails the report of a reader that leaves.
type leaderlessAtExit struct{ hangs bool }

func (store leaderlessAtExit) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.Contains(r.Header.Get("Conclave-Reader"), "leaving") {
		if store.hangs {
			<-r.Context().Done()
		}
		return nil, io.ErrUnexpectedEOF
	}
	header := http.Header{"Etag": {`"1"`}, "Conclave-Revision": {"1"}, "Conclave-Release": {"v1"}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: http.NoBody, Request: r}, nil
}

// The agent and Client.Follow must try equally long. The test measures both on a fake clock.
func TestLastReportTakesAsLongAsTheClients(t *testing.T) {
	for _, c := range []struct {
		channel string
		hangs   bool
		want    time.Duration
	}{
		{"live", true, lastChannelReportTimeout},
		{"live", false, lastChannelReportTimeout},
		{"", true, lastReportTimeout},
		{"", false, 0},
	} {
		bubble.Test(t, func(t *testing.T) {
			store, err := client.New(client.Options{
				Endpoints:  []string{"http://127.0.0.1:8400"},
				HTTPClient: &http.Client{Transport: leaderlessAtExit{c.hangs}},
				Attempts:   1,
			})
			if err != nil {
				t.Fatal(err)
			}
			defer store.Close()
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			stopAtOnce := func(context.Context, *client.Document) error {
				stop()
				return nil
			}
			render := client.RenderOptions{Channel: c.channel, Reader: "web"}
			start := time.Now()
			store.Follow(ctx, "pay", client.FollowOptions{RenderOptions: render}, stopAtOnce)
			followTook := time.Since(start)

			p := &poller{client: store, request: request{namespace: "pay", render: render}, verdicts: &sharedVerdict{}}
			p.last.ETag = `"1"`
			start = time.Now()
			p.sendLastReport(ctx)
			agentTook := time.Since(start)
			if followTook != c.want || agentTook != c.want {
				t.Errorf("%+v: Follow took %v and the agent %v, want %v", c, followTook, agentTook, c.want)
			}
		})
	}
}
