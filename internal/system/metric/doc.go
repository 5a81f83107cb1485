// Package metric declares Prometheus metrics whose values are read at each scrape.
//
// It keeps no values and registers nothing. The collectors of internal/node and
// internal/node/serving/clientport call it.
package metric
