package raft

import "slices"

// The functions in this file compute quorums over a configuration. A joint configuration needs a majority of
// both the old and the new voters (section 6).

// quorumValue returns the highest value that a quorum has reached, given each voter's value. It computes the
// commit index and the confirmed read round.
func quorumValue[V ~uint64](m *Membership, valueOf func(MemberID) V) V {
	v := majorityValue(m.Voters, valueOf)
	if m.IsJoint() {
		v = min(v, majorityValue(m.Outgoing, valueOf))
	}
	return v
}

// majorityValue returns the highest value that a majority of one set of voters has reached.
func majorityValue[V ~uint64](voters []MemberID, valueOf func(MemberID) V) V {
	if len(voters) == 0 {
		return 0
	}
	values := make([]V, len(voters))
	for i, id := range voters {
		values[i] = valueOf(id)
	}
	slices.Sort(values)
	// Of n sorted values, the n/2+1 values from position (n-1)/2 on form a majority, and each is at least the
	// value at that position.
	return values[(len(values)-1)/2]
}

// ballot is one voter's reply in an election.
type ballot uint8

const (
	ballotPending ballot = 0
	ballotGranted ballot = 1
	ballotRefused ballot = 2
)

// outcome is the state of an election.
type outcome uint8

const (
	outcomePending outcome = 0
	outcomeWon     outcome = 1
	outcomeLost    outcome = 2
)

// tally counts ballots. The election is won with a majority in every half of the configuration, and lost once a
// majority is impossible in either half.
func tally(m *Membership, ballotOf func(MemberID) ballot) outcome {
	result := majorityTally(m.Voters, ballotOf)
	if !m.IsJoint() || result == outcomeLost {
		return result
	}
	other := majorityTally(m.Outgoing, ballotOf)
	switch {
	case other == outcomeLost:
		return outcomeLost
	case other == outcomeWon && result == outcomeWon:
		return outcomeWon
	default:
		return outcomePending
	}
}

// majorityTally counts the ballots of one set of voters.
func majorityTally(voters []MemberID, ballotOf func(MemberID) ballot) outcome {
	granted, pending := 0, 0
	for _, id := range voters {
		switch ballotOf(id) {
		case ballotGranted:
			granted++
		case ballotPending:
			pending++
		}
	}
	need := len(voters)/2 + 1
	switch {
	case granted >= need:
		return outcomeWon
	case granted+pending < need:
		return outcomeLost
	default:
		return outcomePending
	}
}
