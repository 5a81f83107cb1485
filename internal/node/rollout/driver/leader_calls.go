package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
)

// callKind is the first byte of a request on the exchange connection. JSON follows it.
// The numbers are part of the format.
type callKind byte

const (
	// A follower answers only callPing and CallSurvey.
	callPing    callKind = 1
	callReports callKind = 2
	callReaders callKind = 3
	// CallSurvey is answered by internal/node, with a wire.Bootstrap frame instead of JSON.
	CallSurvey callKind = 4
)

// The first byte of a reply. JSON or an error's text follows it.
const (
	ReplyOK     = 0
	ReplyFailed = 1
)

const (
	// maxQuestions limits a member's concurrent questions. Reports share their connection,
	// and must not queue behind many.
	maxQuestions = 2
	// questionPause is the time between two attempts at a question.
	questionPause = 100 * time.Millisecond
	// questionTimeout limits all attempts together.
	questionTimeout = 5 * time.Second
)

var errNotLeader = errors.New("this member is not the leader")

// leaderCalls carries calls from any member to the leader, outside the log.
type leaderCalls struct {
	member    Member
	questions chan struct{}
	// handlers is complete before the transport starts.
	handlers map[callKind]func(context.Context, []byte) (any, error)
}

func newLeaderCalls(member Member) *leaderCalls {
	return &leaderCalls{
		member: member, questions: make(chan struct{}, maxQuestions),
		handlers: map[callKind]func(context.Context, []byte) (any, error){},
	}
}

// leads reports whether this member is the leader.
func (c *leaderCalls) leads() bool {
	leader := c.member.Leader()
	return leader != raft.NoMember && leader == c.member.ID()
}

// handleCall sets the function that answers one kind of call on the leader. It may get a
// call twice. An error makes askLeader retry, so a refusal belongs in the answer.
func handleCall[Q, A any](c *leaderCalls, kind callKind, handle func(context.Context, Q) (A, error)) {
	c.handlers[kind] = func(ctx context.Context, body []byte) (any, error) {
		var question Q
		if err := json.Unmarshal(body, &question); err != nil {
			return nil, err
		}
		return handle(ctx, question)
	}
}

// answer serves one call, and returns the encoded reply.
func (c *leaderCalls) answer(ctx context.Context, _ raft.MemberID, request []byte) []byte {
	var body []byte
	result, err := c.dispatch(ctx, request)
	if err == nil {
		body, err = json.Marshal(result)
	}
	if err != nil {
		return append([]byte{ReplyFailed}, err.Error()...)
	}
	return append([]byte{ReplyOK}, body...)
}

func (c *leaderCalls) dispatch(ctx context.Context, request []byte) (any, error) {
	if len(request) == 0 || callKind(request[0]) == callPing {
		return struct{}{}, nil
	}
	handle := c.handlers[callKind(request[0])]
	if handle == nil {
		return nil, fmt.Errorf("the leader doesn't know calls of kind %d; upgrade it", request[0])
	}
	if !c.leads() {
		return nil, errNotLeader
	}
	return handle(ctx, request[1:])
}

// call makes one attempt at the current leader.
func (c *leaderCalls) call(ctx context.Context, kind callKind, question, answer any) error {
	if c.member.Leader() == raft.NoMember {
		return errors.New("no leader is elected")
	}
	body, err := json.Marshal(question)
	if err != nil {
		return err
	}
	request := append([]byte{byte(kind)}, body...)
	var reply []byte
	if leader := c.member.Leader(); leader == c.member.ID() {
		reply = c.answer(ctx, leader, request)
	} else if reply, err = c.member.Exchange(ctx, leader, request); err != nil {
		return err
	}
	if len(reply) == 0 || reply[0] != ReplyOK {
		return fmt.Errorf("the leader answered: %s", reply[min(1, len(reply)):])
	}
	return json.Unmarshal(reply[1:], answer)
}

// askLeader repeats a call until a leader answers. It returns transport.ErrNotServed at
// once if the leader runs 0.2.0 or older.
func askLeader[A any](ctx context.Context, c *leaderCalls, kind callKind, question any) (answer A, err error) {
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	select {
	case c.questions <- struct{}{}:
		defer func() { <-c.questions }()
	case <-ctx.Done():
		return answer, fmt.Errorf("%w: timed out waiting for other questions to the leader", config.ErrOverloaded)
	}
	for {
		if err = c.call(ctx, kind, question, &answer); err == nil || errors.Is(err, transport.ErrNotServed) {
			return answer, err
		}
		if !bounded.Sleep(ctx, questionPause) {
			return answer, fmt.Errorf("%w: %s", config.ErrNoLeader, err.Error())
		}
	}
}
