package client_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

// Allocations stand for CPU time here, because a busy machine doesn't change them.
func TestGetAddsFewAllocationsToABareRequest(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Conclave-Revision", "9")
		w.Header().Set("Content-Type", "application/vnd.conclave.entry+json")
		io.WriteString(w, `{"namespace":"pay","key":"a/b","revision":7,"createRevision":3,"version":2,"type":"a/b","text":"a"}`)
	}))
	defer server.Close()
	c, err := client.New(client.Options{Endpoints: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	bare := testing.AllocsPerRun(200, func() {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/v1/kv/pay/a/b", nil)
		response, err := server.Client().Do(request)
		if err != nil {
			t.Fatal(err)
		}
		io.ReadAll(response.Body)
		response.Body.Close()
	})
	get := testing.AllocsPerRun(200, func() {
		if _, err := c.Get(t.Context(), "pay", "a/b", client.ReadOptions{}); err != nil {
			t.Fatal(err)
		}
	})
	const addedMax = 40
	if get > bare+addedMax {
		t.Errorf("Get allocates %v times and a bare request %v times, want at most %d more", get, bare, addedMax)
	}
}
