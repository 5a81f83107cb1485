package node

import (
	"net/http"
	"testing"

	"github.com/conclave-dev/conclave/test/promql"
)

func TestDashboardAndAlertsQueryWhatNodesExport(t *testing.T) {
	c := newTrio(t)
	newKeyring(c)
	c.formed()
	c.put(0, "key", "value")
	scrapes := ""
	for _, i := range []int{c.leader(), 0, 1, 2} {
		_, scrape := ask(t, http.MethodGet, "http://"+c.at(i, 2)+"/metrics", "")
		scrapes += scrape + "\n"
	}
	for i := range 3 {
		c.stop(i)
	}
	if err := promql.CheckShipped("../../config/monitoring", promql.Node, scrapes); err != nil {
		t.Error(err)
	}
}
