package node

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
)

// The test stops a node without a drain period while many clients write through it. The other nodes don't need
// it.
func TestStopFinishesInFlightRequests(t *testing.T) {
	c := newTestCluster(t)
	c.startAll()
	var written atomic.Int64
	var clients sync.WaitGroup
	for i := range 30 {
		clients.Go(func() {
			for j := 0; ; j++ {
				code, body := sendRequest(t, http.MethodPut, fmt.Sprintf("http://%s/v1/kv/test/%d-%d", c.at(0, 0), i, j), "v")
				switch code {
				case http.StatusCreated:
					written.Add(1)
				case 0: // The node has gone, or doesn't take the next request.
					return
				default:
					t.Errorf("status %d: %s", code, body)
					return
				}
			}
		})
	}
	for written.Load() < 300 {
		c.await(0, 0, "/v1/cluster", http.StatusOK, "")
	}
	c.stop(0)
	clients.Wait()
	c.stop(1)
	c.stop(2)
}
