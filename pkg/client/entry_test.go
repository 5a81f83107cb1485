package client_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/conclave-dev/conclave/pkg/client"
)

// replyingWith returns a client of a server that sends one body for every request.
func replyingWith(t *testing.T, mediaType, body string) *client.Client {
	return connect(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Conclave-Revision", "9")
		w.Header().Set("Content-Type", mediaType)
		w.Write([]byte(body))
	}))
}

func TestReadsDecodeLikeUnmarshalJSON(t *testing.T) {
	for _, text := range []string{
		`{"namespace":"pay","key":"k","revision":3,"createRevision":2,"version":2,"type":"a/b","by":"x","text":"a\n"}`,
		`{"key":"empty","text":""}`,
		`{"key":"binary","base64":"/w=="}`,
		`{"key":"no value","hidden":true}`,
		`{"key":"both","text":"a","base64":"YQ=="}`,
		`{"key":1}`,
	} {
		want := new(client.Entry)
		wantErr := json.Unmarshal([]byte(text), want)
		check := func(method string, got *client.Entry, err error) {
			t.Helper()
			if (err != nil) != (wantErr != nil) {
				t.Errorf("%s of %s: error %v, want %v", method, text, err, wantErr)
			} else if diff := cmp.Diff(want, got); err == nil && diff != "" {
				t.Errorf("%s of %s (-want +got):\n%s", method, text, diff)
			}
		}

		got, err := replyingWith(t, "application/json", text).Get(t.Context(), "pay", "k", client.ReadOptions{})
		check("Get", got, err)

		lister := replyingWith(t, "application/json", `{"entries":[`+text+`]}`)
		page, err := lister.List(t.Context(), "pay", client.ListOptions{})
		if err == nil {
			got = &page.Entries[0]
		}
		check("List", got, err)

		streamer := replyingWith(t, "application/x-ndjson", text+"\n"+`{"end":true,"entries":1}`+"\n")
		for got, err := range streamer.Entries(t.Context(), "pay", client.ListOptions{}) {
			check("Entries", got, err)
		}
	}
}

func TestListDecodesPageLikeUnmarshal(t *testing.T) {
	for _, text := range []string{
		`{}`,
		`{"revision":9,"entries":[],"prefixes":[]}`,
		`{"revision":9,"entries":[{"key":"a"},{"key":"b"}],"prefixes":["c/"],"next":"cursor"}`,
	} {
		want := new(client.Page)
		if err := json.Unmarshal([]byte(text), want); err != nil {
			t.Fatal(err)
		}
		got, err := replyingWith(t, "application/json", text).List(t.Context(), "pay", client.ListOptions{})
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("List of %s: error %v, (-want +got):\n%s", text, err, diff)
		}
	}
}
