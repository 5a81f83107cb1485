package raft

import "fmt"

// assert panics if an invariant of the algorithm is broken. It is only for programming errors. It is always
// enabled, because continuing would risk acknowledged data.
func assert(ok bool, format string, args ...any) {
	if !ok {
		panic("raft: " + fmt.Sprintf(format, args...))
	}
}
