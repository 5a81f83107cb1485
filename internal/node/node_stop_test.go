package node

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
)

// TestAStopLetsTheRequestsUnderWayEnd stops a node, with no time to drain, while many clients
// write through it, and while the others need nothing from it.
func TestAStopLetsTheRequestsUnderWayEnd(t *testing.T) {
	c := newTrio(t)
	c.formed()
	var written atomic.Int64
	var clients sync.WaitGroup
	for i := range 30 {
		clients.Go(func() {
			for j := 0; ; j++ {
				code, body := ask(t, http.MethodPut, fmt.Sprintf("http://%s/v1/kv/test/%d-%d", c.at(0, 0), i, j), "v")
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
