package rafttest

import (
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/conclave-dev/conclave/internal/raftscript"
)

// RunScript replays a transcript. A command stands on a line of its own,
// followed by "----" and what it must write; go test -rewrite writes it anew.
//
// Time and messages
//
//	cluster A B C [seed=N] [spare=(D,E)] [hashes=N] [inflight=N ...]
//	                             voters with these names, and nodes to be added
//	                             later, all stopped; for limits see below. At
//	                             each Nth index their values are compared
//	timeouts A=(150,220) B=150   the next election timeouts, in milliseconds
//	start [A ...]                start these nodes, or all
//	elect B [A=150 ...]          let B become leader without telling how; the
//	                             others then wait for it that long
//	run 300ms [A ...]            let time pass; messages arrive at once
//	tick 50ms [A ...]            let time pass; nothing is processed
//	process [A ...]              let these nodes, or all, act once
//	deliver                      hand over what is under way
//	settle                       process and deliver until all is quiet
//	quiet heartbeats|replies|messages|all
//	                             leave these out of the story
//	loud                         tell everything again
//
// Requests
//
//	propose A client-1 SET 5     a client asks a node
//	flood A 20 [bytes=1000]      twenty clients do
//	read A [client]              a client asks for a fresh read
//	add A D                      the operator asks A to let D learn
//	promote A D | remove A D     the operator asks A to change the voters
//	transfer A [B]               the operator asks A to hand over
//	snapshot A [N]               a node takes one, and compacts its log up to the
//	                             last N entries
//
// Faults
//
//	crash A                      what the disk has not finished is lost
//	disk A slow|fast             a slow one keeps Writes back
//	finish A [N]                 it finishes the oldest N, or all
//	wipe A                       the disk is empty, under the old ID
//	log A 1 1 2*100 [term=3]     a disk that holds entries of these terms from
//	                             index 2 on, in the last of these terms or a later
//	damage A 5                   the disk loses the log from entry 5 on
//	keep A | rollback A          the disk comes back with the log that was kept
//	space A plenty|low|full      how much room the disk has
//	tamper A 7                   the value of A becomes 7, against the log
//	stick A                      the state of A can't follow the log any further
//	pause A | resume A           no time passes there, messages wait
//	partition A,B C,D,E          cut the network into groups
//	cut A B | mend A B           cut, and mend, one direction
//	heal                         mend all
//	hold A B [vote ...]          messages from A to B wait, all or these kinds
//	release A B [backwards]      they go on, and the next ones pass
//	repeat A B                   copies go on, the messages stay
//	lose A B                     they are lost, and the next ones pass
//
// What is seen
//
//	state                        every node: role, term, vote, log, value
//	followers A                  what a leader knows of the others
//	expect                       sentences on the lines below
//
// The limits are inflight, append, command, uncommitted, write and apply. Package
// internal/raftscript defines the kinds (kindNames) and sentences (expectation).
//
// After each command the cluster is judged; a broken promise fails the test, and
// so does a sentence that isn't true.
func RunScript(t *testing.T, path string) {
	t.Helper()
	var runner raftscript.Runner
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		t.Helper()
		step := raftscript.Step{Cmd: d.Cmd, Input: d.Input}
		for _, a := range d.CmdArgs {
			step.CmdArgs = append(step.CmdArgs, raftscript.Arg(a))
		}
		out, err := runner.Run(&step)
		if err != nil {
			t.Fatalf("%s: %s: %v\n%s", d.Pos, d.Cmd, err, out)
		}
		return out
	})
}
