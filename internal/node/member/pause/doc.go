// Package pause keeps a member from proposing a write that may have waited while its process was suspended, for
// example by SIGSTOP, a frozen cgroup or a sleeping machine. The client has then given up or succeeded elsewhere, and
// the write could undo a newer one.
//
// It promises that [MayHaveWaited] is true for a request that began before a pause, or was read soon after it. It
// can't recognize a request that the network delivers later than that, or a pause that stops all the machine's clocks.
// And it can't cancel a write that the member has already sent to the leader.
//
// It never asks whether the client has hung up. A proxy or a partition hides that, and a client that half-closes
// its connection still waits for the response.
//
// Package clientport runs the [Detector] and stamps the requests. Package replicator asks before each attempt to
// propose.
package pause
