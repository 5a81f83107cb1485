package node

import (
	"net/http"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/promql"
)

func TestDashboardAndAlertsQueryWhatNodesExport(t *testing.T) {
	c := newTestCluster(t)
	newKeyring(c)
	c.startAll()
	c.put(0, "key", "value")
	scrapes := ""
	for _, i := range []int{c.leader(), 0, 1, 2} {
		_, scrape := sendRequest(t, http.MethodGet, "http://"+c.at(i, 2)+"/metrics", "")
		scrapes += scrape + "\n"
	}
	for i := range 3 {
		c.stop(i)
	}
	// Only a channel in trouble has a series.
	for _, condition := range []string{"withdrawn", "overdue", "halted", "held"} {
		scrapes += `conclave_channel_condition{channel="live",condition="` + condition + `",store_namespace="pay"} 1` + "\n"
	}
	if err := promql.CheckShipped("../../config/monitoring", promql.Node, scrapes); err != nil {
		t.Error(err)
	}
}
