package raftscript

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// command implements one command of the script language. A Step is one use of a command, such as "flood A 20
// bytes=1000". Each of its CmdArgs has a Key, and has Vals if "=" follows.
type command struct {
	// minArgs is the minimum number of arguments, with or without "=".
	minArgs int
	// run executes a step. args holds only the arguments without "=": A and 20 in the example.
	run func(c *Cluster, step *Step, args []string) error
}

// scriptCommands holds the commands by name. rafttest.RunScript documents their arguments.
var scriptCommands = map[string]command{
	// These commands control time, the delivery of messages, and the transcript (the script's output).
	"timeouts": {1, func(c *Cluster, step *Step, _ []string) error { return c.setTimeouts(step) }},
	"start":    {0, onEachNode(func(c *Cluster, n *node) error { return c.Start(n.name) })},
	"process":  {0, onEachNode(func(c *Cluster, n *node) error { _, err := c.Process(n); return err })},
	"deliver":  {0, func(c *Cluster, _ *Step, _ []string) error { c.Deliver(); return nil }},
	"settle":   {0, func(c *Cluster, _ *Step, _ []string) error { return c.Settle() }},
	"run":      {1, func(c *Cluster, _ *Step, args []string) error { return c.advanceTime(args, true) }},
	"tick":     {1, func(c *Cluster, _ *Step, args []string) error { return c.advanceTime(args, false) }},
	"elect":    {1, func(c *Cluster, step *Step, args []string) error { return c.elect(step, args[0]) }},
	"quiet":    {1, func(c *Cluster, _ *Step, args []string) error { return c.setQuiet(args[0]) }},
	"loud":     {0, func(c *Cluster, _ *Step, _ []string) error { clear(c.quiet); c.mute = false; return nil }},
	"state":    {0, func(c *Cluster, _ *Step, _ []string) error { return c.writeState() }},
	"expect":   {0, func(c *Cluster, step *Step, _ []string) error { return c.expect(step.Input) }},
	"followers": {1, onNode(func(c *Cluster, n *node, _ []string) error {
		c.writeFollowers(n)
		return nil
	})},

	// These commands send a request to the node args[0]. In "propose A client-1 SET 5", the client's name and
	// its command follow.
	"propose": {2, func(c *Cluster, _ *Step, args []string) error {
		return c.Propose(args[0], args[1], strings.Join(args[2:], " "))
	}},
	"flood": {2, (*Cluster).flood},
	"read": {1, func(c *Cluster, _ *Step, args []string) error {
		return c.Read(args[0], argOr(args, 1, "reader"))
	}},
	"add":      {2, onNode((*Cluster).addLearner)},
	"promote":  {2, onNode((*Cluster).promote)},
	"remove":   {2, onNode((*Cluster).remove)},
	"transfer": {1, onNode((*Cluster).transfer)},
	"snapshot": {1, (*Cluster).snapshot},

	// These commands inject faults into the node args[0] or its disk.
	"crash":    {1, func(c *Cluster, _ *Step, args []string) error { return c.Crash(args[0]) }},
	"disk":     {2, func(c *Cluster, _ *Step, args []string) error { return c.setDiskSpeed(args[0], args[1]) }},
	"finish":   {1, onNode((*Cluster).finishOldestWrites)},
	"wipe":     {1, onNode((*Cluster).wipe)},
	"log":      {2, (*Cluster).seedLog},
	"damage":   {2, onNode((*Cluster).corruptLog)},
	"keep":     {1, onNode((*Cluster).backUpDisk)},
	"rollback": {1, onNode((*Cluster).rollBack)},
	"space":    {2, onNode((*Cluster).setSpace)},
	"tamper":   {2, onNode((*Cluster).tamper)},
	"stick":    {1, onNode((*Cluster).markStuck)},
	"pause":    {1, onNode(func(c *Cluster, n *node, _ []string) error { return c.setPaused(n, true) })},
	"resume":   {1, onNode(func(c *Cluster, n *node, _ []string) error { return c.setPaused(n, false) })},

	// These commands inject network faults. "cut A B" drops the messages from A to B, and "hold A B" delays
	// them.
	"partition": {1, func(c *Cluster, step *Step, _ []string) error { return c.partition(step) }},
	"cut":       {2, func(c *Cluster, _ *Step, args []string) error { return c.setLinkCut(args, true) }},
	"mend":      {2, func(c *Cluster, _ *Step, args []string) error { return c.setLinkCut(args, false) }},
	"heal":      {0, func(c *Cluster, _ *Step, _ []string) error { return c.healAll() }},
	"hold":      {2, func(c *Cluster, _ *Step, args []string) error { return c.holdLink(args) }},
	// These commands handle the delayed messages: release sends them, repeat sends copies, and lose drops them.
	"release": {2, func(c *Cluster, _ *Step, args []string) error {
		return c.releaseHeld(args, argOr(args, 2, ""))
	}},
	"repeat": {2, func(c *Cluster, _ *Step, args []string) error { return c.releaseHeld(args, "again") }},
	"lose":   {2, func(c *Cluster, _ *Step, args []string) error { return c.releaseHeld(args, "never") }},
}

// runCommand looks up a step's command and runs it.
func (c *Cluster) runCommand(step *Step) error {
	cmd, ok := scriptCommands[step.Cmd]
	if !ok {
		return errors.New("there is no such command")
	}
	var words []string
	for _, a := range step.CmdArgs {
		if len(a.Vals) == 0 {
			words = append(words, a.Key)
		}
	}
	if len(step.CmdArgs) < cmd.minArgs {
		return fmt.Errorf("needs %d words", cmd.minArgs)
	}
	return cmd.run(c, step, words)
}

// argOr returns args[i], or fallback if there is no such argument.
func argOr(args []string, i int, fallback string) string {
	if i < len(args) {
		return args[i]
	}
	return fallback
}

// onNode returns a command that calls do with the node that the first argument names, and the remaining
// arguments.
func onNode(do func(*Cluster, *node, []string) error) func(*Cluster, *Step, []string) error {
	return func(c *Cluster, _ *Step, args []string) error {
		n, err := c.node(args[0])
		if err != nil {
			return err
		}
		return do(c, n, args[1:])
	}
}

// onEachNode returns a command that calls do for each named node. Without arguments, it selects all nodes except
// the spares, which aren't part of the first configuration.
func onEachNode(do func(*Cluster, *node) error) func(*Cluster, *Step, []string) error {
	return func(c *Cluster, _ *Step, args []string) error {
		for _, name := range args {
			if _, err := c.node(name); err != nil {
				return err
			}
		}
		for _, n := range c.nodes {
			if len(args) > 0 && !slices.Contains(args, n.name) {
				continue
			}
			if n.spare && len(args) == 0 {
				continue
			}
			if err := do(c, n); err != nil {
				return err
			}
		}
		return nil
	}
}

// newScriptCluster creates the cluster that a step such as "cluster A B C spare=(D) seed=7 hashes=5" describes.
// A, B and C are voters, and D can be added later. With hashes=5, the nodes compare their states at every fifth
// index. With history=checked, they look for forks. Any other option must be in limitFields.
func newScriptCluster(step *Step) (*Cluster, error) {
	seed := uint64(1)
	var names, spares []string
	var limits raft.Config
	var hashEvery raft.Index
	checkHistory := false
	for _, a := range step.CmdArgs {
		switch {
		case len(a.Vals) == 0:
			names = append(names, a.Key)
			continue
		case a.Key == "spare":
			spares = a.Vals
			continue
		case a.Key == "history" && a.Vals[0] == "checked":
			checkHistory = true
			continue
		}
		v, err := strconv.Atoi(a.Vals[0])
		if err != nil {
			return nil, err
		}
		if a.Key == "seed" {
			seed = uint64(v)
			continue
		}
		if a.Key == "hashes" {
			hashEvery = raft.Index(v)
			continue
		}
		limit, ok := limitFields[a.Key]
		if !ok {
			return nil, fmt.Errorf("there is no limit %q", a.Key)
		}
		*limit(&limits) = v
	}
	// The output is nil here, because Runner.Run sets a new one for each step.
	c := NewCluster(nil, seed, names...)
	c.limits = limits
	c.hashEvery = hashEvery
	c.checkHistory = checkHistory
	for _, name := range spares {
		c.addSpare(name, seed)
	}
	return c, nil
}

// limitFields maps each limit that the cluster command may set to its field in raft.Config.
var limitFields = map[string]func(*raft.Config) *int{
	"inflight":    func(c *raft.Config) *int { return &c.MaxInflightAppends },
	"append":      func(c *raft.Config) *int { return &c.MaxAppendBytes },
	"command":     func(c *raft.Config) *int { return &c.MaxCommandBytes },
	"uncommitted": func(c *raft.Config) *int { return &c.MaxUncommittedBytes },
	"write":       func(c *raft.Config) *int { return &c.MaxWriteBytes },
	"apply":       func(c *raft.Config) *int { return &c.MaxApplyBytes },
}

// setTimeouts sets the next election timeouts of the named nodes, as in "timeouts A=(150,220) B=150". A Raft
// core picks each timeout by drawing a random number, so setTimeouts queues the numbers that it will draw.
func (c *Cluster) setTimeouts(step *Step) error {
	for _, a := range step.CmdArgs {
		n, err := c.node(a.Key)
		if err != nil {
			return err
		}
		n.random.nextDraws = nil
		for _, v := range a.Vals {
			draw, err := timeoutDraw(v)
			if err != nil {
				return fmt.Errorf("%s: %w", a.Key, err)
			}
			n.random.nextDraws = append(n.random.nextDraws, draw)
		}
	}
	return nil
}

// timeoutDraw parses an election timeout in milliseconds, and returns the random number that makes a core choose
// it. A core's timeout is 150 ms plus that number of ticks.
func timeoutDraw(text string) (int, error) {
	millis, err := strconv.Atoi(text)
	if err != nil || millis < 150 || millis > 300 || millis%TickMillis != 0 {
		return 0, fmt.Errorf("timeout %q is not a multiple of %d in 150 to 300", text, TickMillis)
	}
	return (millis - 150) / TickMillis, nil
}

// advanceTime advances the named nodes, or all nodes, by the duration in args[0]. If settle is set, it runs the
// cluster until it is idle after each tick.
func (c *Cluster) advanceTime(args []string, settle bool) error {
	millis, err := strconv.Atoi(strings.TrimSuffix(args[0], "ms"))
	if err != nil || millis <= 0 || millis > 60_000 {
		return fmt.Errorf("time %q is not between 1ms and 60000ms", args[0])
	}
	for range millis / TickMillis {
		c.Tick(args[1:]...)
		if !settle {
			continue
		}
		if err := c.Settle(); err != nil {
			return err
		}
	}
	return nil
}

// elect starts all stopped nodes except the spares, and advances time until the named node leads and has
// committed its log. The transcript and the observer get only the result.
func (c *Cluster) elect(step *Step, name string) error {
	term, err := c.electSilently(step, name)
	if err != nil {
		return err
	}
	c.emit(Event{Kind: Elected, Node: name, Term: term})
	fmt.Fprintf(c.Out, "%5d ms  %s leads term %d\n", c.millis, name, term)
	return nil
}

// electSilently runs the election without output or events, and returns the new leader's term.
func (c *Cluster) electSilently(step *Step, name string) (raft.Term, error) {
	out, observe := c.Out, c.observe
	c.Out = io.Discard
	c.observe = nil
	defer func() { c.Out, c.observe = out, observe }()
	if err := c.prepareElection(step, name); err != nil {
		return 0, err
	}
	leader, err := c.node(name)
	if err != nil {
		return 0, err
	}
	const maxTicks = 2000
	for range maxTicks {
		if err := c.advanceTime([]string{"10ms"}, true); err != nil {
			return 0, err
		}
		if s := leader.core.Status(); s.Role == raft.Leader && s.Committed == s.Last {
			// From now on, the timeouts are random again.
			for _, n := range c.nodes {
				n.random.nextDraws = nil
				n.random.laterDraw = nil
			}
			return s.Term, nil
		}
	}
	return 0, fmt.Errorf("%s does not lead after %d ms", name, maxTicks*TickMillis)
}

// prepareElection starts the stopped nodes, and makes the named node campaign first: its next three election
// timeouts are the shortest possible, and the other nodes' are the longest.
func (c *Cluster) prepareElection(step *Step, name string) error {
	// An argument such as A=150 sets A's timeouts after those three, until the election ends.
	for _, a := range step.CmdArgs[1:] {
		n, err := c.node(a.Key)
		if err != nil {
			return err
		}
		draw, err := timeoutDraw(a.Vals[0])
		if err != nil {
			return err
		}
		n.random.laterDraw = &draw
	}
	for _, n := range c.nodes {
		// The draws 15 and 0 give timeouts of 300 ms and 150 ms (see timeoutDraw).
		n.random.nextDraws = []int{15, 15, 15}
		if n.name == name {
			n.random.nextDraws = []int{0, 0, 0}
		}
		if n.core == nil && !n.spare {
			if err := c.Start(n.name); err != nil {
				return err
			}
		}
	}
	return nil
}
