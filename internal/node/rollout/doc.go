// Package rollout holds the leader's table of readers, and decides the next step of a
// rollout from it.
//
// A reader reports on each render whether it accepted its document. A channel
// (config.Channel) names the release that each reader gets. The decision maps a channel,
// its readers and the time to the channel's next record. Missing evidence never advances
// a rollout. Neither does anything advance it before an approval that the channel requires.
//
// The package reads no clock and does no I/O. Callers pass the time. internal/node runs
// the decision once a second on the leader, and proposes its result.
package rollout
