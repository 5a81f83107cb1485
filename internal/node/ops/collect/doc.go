// Package collect turns the state of Raft, the log, the peers and the rollouts into Prometheus metrics.
//
// It keeps no state and changes nothing. Package node calls it at each scrape.
package collect
