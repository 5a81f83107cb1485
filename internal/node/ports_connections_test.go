package node

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/clientport"
)

// The test fills the operations port with connections that send nothing, or never finish their headers.
func TestHealthAndMetricsAnswerDuringAFloodOfConnections(t *testing.T) {
	c := newTestCluster(t)
	c.startAll()
	var flood []net.Conn
	for i := range clientport.MaxOpsConnections + 50 {
		conn, err := net.Dial("tcp", c.at(0, 2))
		if err != nil {
			t.Fatal(err)
		}
		flood = append(flood, conn)
		if i%2 == 0 {
			_, _ = conn.Write([]byte("GET /livez HTTP/1.1\r\nHost: ")) // it may have been closed already
		}
	}
	for range 5 {
		for path, says := range map[string]string{
			"/livez":   "ok",
			"/readyz":  "ok",
			"/metrics": `conclave_http_connections_displaced_total{port="ops"}`,
		} {
			if status, body := sendRequest(t, http.MethodGet, "http://"+c.at(0, 2)+path, ""); status != http.StatusOK ||
				!strings.Contains(body, says) {
				t.Errorf("GET %s = %d %.100s", path, status, body)
			}
		}
	}
	for _, conn := range flood {
		conn.Close()
	}
	for i := range 3 {
		c.stop(i)
	}
}
