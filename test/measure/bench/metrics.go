package main

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"strings"
)

const (
	rendersMetric      = "conclave_renders_total"
	compressionsMetric = "conclave_render_compressions_total"
)

// metrics holds each running member's metrics page.
type metrics []string

// scrape fetches /metrics from every running member.
func (d *conclaveCluster) scrape(ctx context.Context) (all metrics, err error) {
	for i, address := range d.ops {
		if !d.servers[i].running() {
			continue
		}
		c := newHTTPClient("http://" + address)
		_, err := c.do(ctx, http.MethodGet, c.base+"/metrics", "", nil, "")
		c.close()
		if err != nil {
			return nil, err
		}
		all = append(all, c.body.String())
	}
	return all, nil
}

// value returns a metric without labels. A missing one is NaN, so it can't meet a target.
func (m metrics) value(member int, name string) float64 {
	_, rest, _ := strings.Cut(m[member], "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return math.NaN()
	}
	return value
}

func (m metrics) sum(name string) (sum float64) {
	for member := range m {
		sum += m.value(member, name)
	}
	return sum
}

// maxIncrease returns a counter's largest increase on any member. If before is nil, it counts from the member's
// start.
func (m metrics) maxIncrease(name string, before metrics) (highest float64) {
	for member := range m {
		added := m.value(member, name)
		if before != nil {
			added -= before.value(member, name)
		}
		highest = max(highest, added)
	}
	return highest
}
