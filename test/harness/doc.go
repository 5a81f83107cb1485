// Package harness holds test helpers that several packages share. They wait for conditions, build or find
// programs, reserve ports, run nodes and other processes, and provide a single-member store.
//
// Only tests import it. Its timeouts only end a failing test, and are never assertions about speed.
package harness
