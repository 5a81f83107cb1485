package raftscript

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// setQuiet omits a category of messages, or all events, from the transcript.
func (c *Cluster) setQuiet(category string) error {
	switch category {
	case "heartbeats":
		c.quiet[raft.KindHeartbeat] = true
		c.quiet[raft.KindHeartbeatReply] = true
	case "replies":
		c.quiet[raft.KindAppendEntriesReply] = true
	case "messages":
		for _, kind := range kindNames {
			c.quiet[kind] = true
		}
	case "all":
		c.mute = true
	default:
		return fmt.Errorf("unknown word %q", category)
	}
	return nil
}

// writeState writes a line for every node.
func (c *Cluster) writeState() error {
	for _, n := range c.nodes {
		if n.core == nil {
			if !n.spare {
				fmt.Fprintf(c.Out, "%s  down\n", n.name)
			}
			continue
		}
		s := n.core.Status()
		value := n.value
		if value == "" {
			value = "none"
		}
		entries, err := n.logTexts()
		if err != nil {
			return err
		}
		problems := problemsText(&s)
		if problems != "" {
			problems = "  " + problems
		}
		fmt.Fprintf(c.Out, "%s  %-12s term %d  vote %-6s  leader %-6s  committed %d  value %s  log [%s]%s\n",
			n.name, s.Role, s.Term, c.nameOf(s.Vote), c.nameOf(s.Leader), s.Committed, value, listText(entries), problems)
	}
	return nil
}

// logTexts formats the entries in a core's log, except for the first configuration.
func (n *node) logTexts() ([]string, error) {
	s := n.core.Status()
	var texts []string
	if s.Base > 0 {
		texts = append(texts, fmt.Sprintf("snapshot %d", s.Base))
	}
	entries, err := n.core.Entries(s.Base+1, s.Last+1)
	if err != nil {
		return nil, fmt.Errorf("log of %s: %w", n.name, err)
	}
	for i := range entries {
		if entries[i].Index > 1 {
			texts = append(texts, entryText(&entries[i]))
		}
	}
	return texts, nil
}

// writeFollowers writes a leader's replication progress for each other member.
func (c *Cluster) writeFollowers(n *node) {
	for _, f := range n.core.Status().Followers {
		full := ""
		if f.DiskFull {
			full = ", its disk is full"
		}
		fmt.Fprintf(c.Out, "%s  %-9s  matches up to %d, next %d%s\n", c.nameOf(f.ID), f.State, f.Match, f.Next, full)
	}
}

// expect checks one assertion per line, and returns an error for the first that fails. See checkAssertion.
func (c *Cluster) expect(input string) error {
	for line := range strings.Lines(input) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		ok, actual, err := c.checkAssertion(line)
		if err != nil {
			return fmt.Errorf("%q: %w", line, err)
		}
		if !ok {
			return fmt.Errorf("%q is not true: %s\n%s", line, actual, c.transcript)
		}
	}
	c.transcript = nil
	return nil
}

// checkAssertion reports whether an assertion holds, and describes the actual state. The forms are:
//
//	nobody leads                 no running node is leader
//	told TEXT | untold TEXT      the transcript since the last expect has TEXT, or lacks it
//	A leads | follows B | is Candidate
//	A term 3 | committed 4 | ends 5/t2 | value 7 | voted B
//	A counts {A B C}             its active configuration
//	A suffers TEXT               what is wrong with its disk or state, or "nothing"
//	A told client-1 TEXT         what it answered; "nothing" when it did not
//	A snapshots B | probes B | replicates B
func (c *Cluster) checkAssertion(line string) (bool, string, error) {
	first, rest, _ := strings.Cut(line, " ")
	switch {
	case line == "nobody leads":
		i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.core != nil && n.core.Status().Role == raft.Leader })
		if i >= 0 {
			return false, c.nodes[i].name + " does", nil
		}
		return true, "", nil
	case first == "told":
		return strings.Contains(string(c.transcript), rest), "it was not told", nil
	case first == "untold":
		return !strings.Contains(string(c.transcript), rest), "it was told", nil
	}
	n, err := c.node(first)
	if err != nil {
		return false, "", err
	}
	verb, object, _ := strings.Cut(rest, " ")
	if verb == "leads" {
		// "A leads" has no object, and means "A is Leader".
		object = raft.Leader.String()
	}
	actual, err := c.actualValue(n, verb, object)
	return actual == object, fmt.Sprintf("%s %s %s", first, verb, actual), err
}

// actualValue returns the property of a node that an assertion's verb selects. The assertion holds if that equals
// its object: for "A term 3", the result must be "3".
func (c *Cluster) actualValue(n *node, verb, object string) (string, error) {
	if verb == "told" {
		// The client's name is the object's first word, except for "the operator".
		client, _, _ := strings.Cut(strings.TrimPrefix(object, "the "), " ")
		if client == "operator" {
			client = operator
		}
		outcome, ok := n.outcomes[client]
		if !ok {
			outcome = "nothing"
		}
		return client + " " + outcome, nil
	}
	if n.core == nil {
		return "", fmt.Errorf("%s does not run", n.name)
	}
	s := n.core.Status()
	switch verb {
	case "leads", "is":
		return s.Role.String(), nil
	case "follows":
		return c.nameOf(s.Leader), nil
	case "term":
		return strconv.FormatUint(uint64(s.Term), 10), nil
	case "committed":
		return strconv.FormatUint(uint64(s.Committed), 10), nil
	case "ends":
		return c.lastEntryText(n)
	case "value":
		return n.value, nil
	case "suffers":
		if problems := problemsText(&s); problems != "" {
			return problems, nil
		}
		return "nothing", nil
	case "voted":
		return c.nameOf(s.Vote), nil
	case "counts":
		return membershipText(&s.Membership), nil
	case "probes", "replicates", "snapshots":
		for _, f := range s.Followers {
			if c.nameOf(f.ID) != object {
				continue
			}
			// The verb starts with the state that it asserts: "probes" asserts "probe".
			if strings.HasPrefix(verb, f.State) {
				return object, nil
			}
			return f.State, nil
		}
		return "nobody of that name", nil
	default:
		return "", fmt.Errorf("unknown verb %q", verb)
	}
}

// lastEntryText formats the position of a node's last entry.
func (c *Cluster) lastEntryText(n *node) (string, error) {
	s := n.core.Status()
	if s.Last == s.Base {
		return positionText(s.Base, n.disk.base.Term), nil
	}
	entries, err := n.core.Entries(s.Last, s.Last+1)
	if err != nil {
		return "", err
	}
	return positionText(s.Last, entries[0].Term), nil
}
