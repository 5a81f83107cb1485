// Package promql checks the queries of config/monitoring against scraped metrics.
// It checks names, labels and label values; it doesn't evaluate a query. The tests
// of the node and of the operator call it with the metrics that each exports. Its own tests
// evaluate alerts with promtool.
package promql
