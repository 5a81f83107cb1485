// Package silence finds the members that their leader no longer hears from, and decides which pods
// stay out of the client Service for that reason. Such a member can't turn unready by itself: it can't
// distinguish a partition from a lost quorum, or its host is gone.
//
// A [Watcher] keeps one long poll open to a cluster's leader. [Decide] is a pure function of the
// watcher's [Report] and the pods. It fails open: without a leader, every pod returns to the Service.
// [Exclusion.WantsRestoration] returns an excluded pod for a moment, in case the exclusion keeps it silent.
//
// The package imports nothing of Kubernetes. Package raftcluster labels the pods.
package silence
