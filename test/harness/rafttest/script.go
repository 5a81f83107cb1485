package rafttest

import (
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

// RunScript replays a transcript. Each command is on a line of its own, followed by "----" and its expected
// output. go test -rewrite regenerates that output.
//
// Time and messages
//
//	cluster A B C [seed=N] [spare=(D,E)] [hashes=N] [inflight=N ...]
//	                             voters with these names, and nodes to be added
//	                             later, all stopped; for limits see below. At
//	                             each Nth index their values are compared.
//	                             history=checked adds the check for forks
//	timeouts A=(150,220) B=150   the next election timeouts, in milliseconds
//	start [A ...]                start these nodes, or all
//	elect B [A=150 ...]          make B the leader, and show only the result;
//	                             A=150 sets A's later timeouts meanwhile
//	run 300ms [A ...]            let time pass; messages arrive at once
//	tick 50ms [A ...]            let time pass; nothing is processed
//	process [A ...]              let these nodes, or all, act once
//	deliver                      deliver the messages in flight
//	settle                       process and deliver until the cluster is idle
//	quiet heartbeats|replies|messages|all
//	                             omit these from the transcript
//	loud                         show everything again
//
// Requests
//
//	propose A client-1 SET 5     a client proposes a command to A
//	flood A 20 [bytes=1000]      twenty clients propose at once
//	read A [client]              a client asks for a read barrier
//	add A D                      ask A to add D as a learner
//	promote A D | remove A D     ask A to make D a voter, or to remove D
//	transfer A [B]               ask A to transfer leadership
//	snapshot A [N] [wait=log]    A takes a snapshot once its log and term are
//	                             durable, or only its log, and compacts all but
//	                             the last N entries
//
// Faults
//
//	crash A                      stop A, which loses its pending Writes
//	disk A slow|fast             a slow disk keeps Writes pending
//	finish A [N]                 finish the oldest N pending Writes, or all
//	wipe A                       the disk is empty, under the old ID
//	log A 1 1 2*100 [term=3]     a disk that holds entries of these terms from
//	                             index 2 on, and the last or given term as its own
//	damage A 5                   the disk loses the log from entry 5 on
//	keep A | rollback A          back up the log, or restore that backup
//	space A plenty|low|full      set the level of free disk space
//	tamper A 7                   the value of A becomes 7, without a log entry
//	stick A                      A's state machine can't apply further entries
//	pause A | resume A           no time passes there, messages wait
//	partition A,B C,D,E          cut the network into groups
//	cut A B | mend A B           cut or restore the link from A to B
//	heal                         restore all links
//	hold A B [vote ...]          delay messages from A to B, all or these kinds
//	release A B [backwards]      send the delayed messages, and stop delaying
//	repeat A B                   send copies of the delayed messages
//	lose A B                     drop the delayed messages, and stop delaying
//
// Inspection
//
//	state                        every node: role, term, vote, log, value
//	followers A                  a leader's progress for each follower
//	expect                       check the assertions on the lines below
//
// The limits are inflight, append, command, uncommitted, write and apply. Package pkg/raft/raftscript defines
// the kinds of message (kindNames) and the assertions (checkAssertion).
//
// The test fails if a command violates one of Raft's safety properties, or if an assertion is false.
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
