package raftscript

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

// Step is one command of a script.
type Step struct {
	Cmd     string
	CmdArgs []Arg
	// Input holds the lines below the command.
	Input string
}

// Arg is one argument: key, key=value or key=(value,value).
type Arg struct {
	Key  string
	Vals []string
}

// hasOption reports whether the step has the argument key=value.
func (s *Step) hasOption(key, value string) bool {
	return slices.ContainsFunc(s.CmdArgs, func(a Arg) bool { return a.Key == key && slices.Contains(a.Vals, value) })
}

// ParseStep parses a one-line command whose arguments contain no spaces.
func ParseStep(line string) *Step {
	name, args, _ := strings.Cut(line, " ")
	step := &Step{Cmd: name}
	for field := range strings.FieldsSeq(args) {
		key, values, hasValues := strings.Cut(field, "=")
		arg := Arg{Key: key}
		if hasValues {
			arg.Vals = strings.Split(strings.Trim(values, "()"), ",")
		}
		step.CmdArgs = append(step.CmdArgs, arg)
	}
	return step
}

// Runner runs the steps of one script. The zero value is ready.
type Runner struct {
	// Observe, if set before the first step, receives every event. It may call View.
	Observe func(Event)
	// CheckHistory, if set before the first step, gives the cores a raft.Config.Chain, as real nodes have. The check
	// adds a round trip that the paper doesn't have to each election and restart.
	CheckHistory bool
	cluster      *Cluster
}

// Run runs one step and returns its transcript. A broken safety rule is an error.
func (r *Runner) Run(step *Step) (string, error) {
	if step.Cmd == "cluster" {
		c, err := newScriptCluster(step)
		if err != nil {
			return "", err
		}
		r.cluster = c
		c.observe = r.Observe
		c.checkHistory = c.checkHistory || r.CheckHistory
		return "ok\n", nil
	}
	c := r.cluster
	if c == nil {
		return "", errors.New("the script must begin with cluster")
	}
	var out strings.Builder
	c.Out = &out
	commandErr := c.runCommand(step)
	violation := c.checker.takeError()
	if err := cmp.Or(commandErr, violation); err != nil {
		return out.String(), err
	}
	c.emit(Event{Kind: RoundEnded})
	c.transcript = append(c.transcript, out.String()...)
	return cmp.Or(out.String(), "ok\n"), nil
}
