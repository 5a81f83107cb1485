// Package sizing relates a member's memory and volume to the store that fits
// them. Parse reads sizes in flags, and [Change] predicts whether a delete can be undone, both for the node and the
// command line.
//
// It promises that Fit and Needs agree: limits that Needs returns hold the
// store, and the store that Fit returns passes Check.
//
// It never reads the machine. The caller supplies the limits.
//
// internal/node calls it to size its buffers and a new store, and
// internal/controller/raftcluster/plan to explain settings that don't fit.
package sizing
