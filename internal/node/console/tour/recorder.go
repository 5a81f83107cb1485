package tour

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

// moment is one frame of the tour: a sentence, the members' state and the messages in flight.
type moment struct {
	raftscript.View
	Text string `json:"text"`
	// Actors names the members that Text is about.
	Actors   []string  `json:"actors,omitempty"`
	Messages []message `json:"messages,omitempty"`
	Clients  []client  `json:"clients,omitempty"`
	// Dropped holds the writes that members have removed from their logs since the last client's request.
	Dropped []droppedWrite `json:"dropped,omitempty"`
	// Detail marks a moment that the page shows only on request.
	Detail bool `json:"detail,omitempty"`
}

// droppedWrite is an uncommitted write that a member has removed from its log.
type droppedWrite struct {
	Member string `json:"member"`
	raftscript.EntryView
}

// message is a message in flight. Its ID is the same in every moment that shows it.
type message struct {
	ID   int    `json:"id"`
	From string `json:"from"`
	To   string `json:"to"`
	// Kind is vote, log, heartbeat or client.
	Kind   string `json:"kind"`
	Label  string `json:"label"`
	Lost   bool   `json:"lost,omitempty"`
	Detail bool   `json:"detail,omitempty"`
}

// client is a write and its state: waiting, done, failed or unknown.
type client struct {
	Name    string `json:"name"`
	Command string `json:"command"`
	State   string `json:"state"`
	// member is the member that received the write.
	member string
}

// recorder runs raftscript commands on a simulated cluster, and turns each round of events into moments.
type recorder struct {
	runner  raftscript.Runner
	moments []moment
	// round holds the events since view was taken.
	round    []raftscript.Event
	view     raftscript.View
	inFlight []message
	// sent counts the messages, to give each an ID.
	sent    int
	clients []client
	dropped []droppedWrite
	// err is the first error of observe, which can't return one. run reports it.
	err error
}

func newRecorder() *recorder {
	r := &recorder{}
	r.runner.Observe = r.observe
	return r
}

// run runs one command and returns its transcript.
func (r *recorder) run(command string) (string, error) {
	step := raftscript.ParseStep(command)
	out, err := r.runner.Run(step)
	if err = cmp.Or(err, r.err); err != nil {
		return "", fmt.Errorf("%s: %w", command, err)
	}
	if step.Cmd == "run" {
		r.showWait()
	}
	return out, nil
}

// observe is the runner's callback for each event. It collects events until a round ends or messages are
// delivered.
func (r *recorder) observe(e raftscript.Event) {
	switch e.Kind {
	case raftscript.Delivered:
		r.inFlight = nil
		r.endRound()
	case raftscript.RoundEnded:
		r.endRound()
	default:
		r.round = append(r.round, e)
	}
}

// endRound takes a new view of the cluster, and adds a moment for each sentence that describes the round's events.
func (r *recorder) endRound() {
	if slices.ContainsFunc(r.round, timedOut) {
		r.showWait()
	}
	before := r.view
	view, err := r.runner.View()
	r.view = view
	r.err = cmp.Or(r.err, err)
	r.findDropped(before)
	for _, s := range narrate(r.round, before) {
		// A client's message arrives within one moment.
		r.inFlight = slices.DeleteFunc(r.inFlight, func(m message) bool {
			return r.client(m.From) != nil || r.client(m.To) != nil
		})
		for _, e := range s.events {
			r.track(e)
		}
		r.addMoment(s.String(), s.actors, isDetail(s.events[0], r.view))
	}
	r.round = nil
}

// findDropped records the writes that members have removed from their logs since the view before.
func (r *recorder) findDropped(before raftscript.View) {
	for _, previous := range before.Members {
		log := memberOf(r.view, previous.Name).Log
		for _, e := range previous.Log {
			kept := slices.ContainsFunc(log, func(now raftscript.EntryView) bool {
				return now.Index == e.Index && now.Term == e.Term
			})
			if !kept && e.Command != "" {
				r.dropped = append(r.dropped, droppedWrite{Member: previous.Name, EntryView: e})
			}
		}
	}
}

// timedOut reports whether the event is the expiry of a member's election timeout.
func timedOut(e raftscript.Event) bool {
	return e.Kind == raftscript.RoleChanged && e.Role == raft.PreCandidate
}

// track updates the messages and the clients.
func (r *recorder) track(e raftscript.Event) {
	switch e.Kind {
	case raftscript.Sent:
		words := describeMessage(e.Message)
		r.send(message{
			From:   e.Node,
			To:     e.Peer,
			Kind:   words.kind,
			Label:  words.label,
			Lost:   e.Lost,
			Detail: isDetail(e, r.view),
		})
	case raftscript.Asked:
		r.dropped = nil
		r.clients = append(r.clients, client{Name: e.Peer, Command: e.Text, State: "waiting", member: e.Node})
		r.send(message{From: e.Peer, To: e.Node, Kind: "client", Label: e.Text})
	case raftscript.Answered:
		state, _ := describeOutcome(e.Text)
		if c := r.client(e.Peer); c != nil {
			c.State = state
		}
		r.send(message{From: e.Node, To: e.Peer, Kind: "client", Label: state})
	case raftscript.Crashed:
		for i, c := range r.clients {
			if c.member == e.Node && c.State == "waiting" {
				r.clients[i].State = "unknown"
			}
		}
	default:
	}
}

func (r *recorder) client(name string) *client {
	if i := slices.IndexFunc(r.clients, func(c client) bool { return c.Name == name }); i >= 0 {
		return &r.clients[i]
	}
	return nil
}

func (r *recorder) send(m message) {
	r.sent++
	m.ID = r.sent
	r.inFlight = append(r.inFlight, m)
}

func (r *recorder) addMoment(text string, actors []string, detail bool) {
	r.moments = append(r.moments, moment{
		View:     r.view,
		Text:     text,
		Actors:   actors,
		Messages: slices.Clone(r.inFlight),
		Clients:  slices.Clone(r.clients),
		Dropped:  slices.Clone(r.dropped),
		Detail:   detail,
	})
}

// showWait adds a moment for the time that has passed since the last one.
func (r *recorder) showWait() {
	if len(r.moments) == 0 {
		return
	}
	if passed := r.view.Millis - r.moments[len(r.moments)-1].Millis; passed > 0 {
		r.addMoment(describeWait(passed, r.view), nil, false)
	}
}
