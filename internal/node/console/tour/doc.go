// Package tour serves the data of the console's tour of Raft. It runs the story in
// story.txt, the scene transcripts or a visitor's actions against pkg/raft on virtual time.
// It turns the events into moments: a sentence, the members' state and the messages in flight.
//
// It never touches the node's own cluster, and it keeps no state for a visitor.
package tour
