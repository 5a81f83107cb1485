// Package capacity divides a node's memory limit among documents, connections and Raft, sheds load under pressure,
// and reports the use of memory and volume.
//
// It only refuses or delays local work, and never decides the result of a command. Package memory measures the
// process, and internal/contract/sizing has the shares. Package node calls it.
package capacity
