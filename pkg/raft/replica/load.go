package replica

// Load counts a loop's pending requests.
type Load struct {
	// Proposals and ProposalBytes count the unanswered proposals. Reads counts the unanswered
	// read barriers.
	Proposals     int
	ProposalBytes int
	Reads         int
}

// Load returns the loop's pending requests.
func (l *Loop) Load() Load {
	return Load{Proposals: len(l.proposals.byID), ProposalBytes: l.proposals.bytes, Reads: len(l.readers.byID)}
}

// Queue is the fill level of one of a replica's queues.
type Queue struct {
	// Name is one of "received", "requests", "proposals", "proposal_bytes", "reads", "writes" and
	// "works".
	Name     string
	Length   int
	Capacity int
}

// Queues returns the same list of queues on every call: messages and requests that the loop
// hasn't seen, unanswered proposals (by count and by bytes) and reads, pending disk writes,
// and pending work for the state machine.
func (r *Replica) Queues() []Queue {
	o := &r.options
	return []Queue{
		{"received", len(r.received), cap(r.received)},
		{"requests", len(r.requests), cap(r.requests)},
		{"proposals", int(r.load.proposals.Load()), o.MaxProposals},
		{"proposal_bytes", int(r.load.proposalBytes.Load()), o.MaxProposalBytes},
		{"reads", int(r.load.reads.Load()), o.MaxReads},
		{"writes", len(r.writes), cap(r.writes)},
		{"works", len(r.works), cap(r.works)},
	}
}

// LeaderChanges returns how often the member's leader has changed, counting the first
// leader.
func (r *Replica) LeaderChanges() uint64 { return r.leaderChanges.Load() }
