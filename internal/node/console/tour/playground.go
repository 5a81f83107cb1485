package tour

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

// The playground lets a visitor of the tour act on a simulated Raft cluster, and returns moments, the frames of
// the animation. The server keeps no session: each request repeats all actions so far.

// maxActions bounds a session, and so its virtual time to 40 seconds.
const maxActions = 100

// setupCommands run at the start of every session.
var setupCommands = []string{"cluster A B C D E", "quiet heartbeats", "elect A"}

// runSession replays a visitor's actions from the start. seen is the number of actions that the page has already
// shown. It returns the last moment of those actions, followed by the moments of the remaining ones.
func runSession(actions []string, seen int) (recording, error) {
	if len(actions) > maxActions {
		return recording{}, fmt.Errorf("a session has at most %d actions; start over", maxActions)
	}
	r := newRecorder()
	if err := r.runAll(setupCommands...); err != nil {
		return recording{}, err
	}
	for i, action := range actions {
		command, err := r.commandFor(action)
		if err == nil {
			err = r.runAll(command, "settle")
		}
		if err != nil {
			return recording{}, fmt.Errorf("action %d, %.20q: %w", i+1, action, err)
		}
		if i < seen {
			r.moments = r.moments[len(r.moments)-1:]
		}
	}
	return recording{Moments: r.moments}, nil
}

func (r *recorder) runAll(commands ...string) error {
	for _, command := range commands {
		if _, err := r.run(command); err != nil {
			return err
		}
	}
	return nil
}

var errUnknownAction = errors.New("use heal, wait 100, wait 400, or one of write, crash, restart, cut, slow and fast with a member from A to E")

// commandFor translates a visitor's action, such as "restart B", into a raftscript command. Only known words
// reach the script runner.
func (r *recorder) commandFor(action string) (string, error) {
	verb, object, _ := strings.Cut(action, " ")
	switch action {
	case "heal":
		return action, nil
	case "wait 100", "wait 400":
		return "run " + object + "ms", nil
	}
	if !slices.ContainsFunc(r.view.Members, func(m raftscript.MemberView) bool { return m.Name == object }) {
		return "", errUnknownAction
	}
	switch verb {
	case "write":
		return fmt.Sprintf("propose %s client-%d SET %[2]d", object, len(r.clients)+1), nil
	case "crash":
		return action, nil
	case "restart":
		return "start " + object, nil
	case "slow", "fast":
		return "disk " + object + " " + verb, nil
	case "cut":
		return moveAcross(r.view.Members, object), nil
	default:
		return "", errUnknownAction
	}
}

// moveAcross returns the command that cuts a member off from the majority, or reconnects it to the largest group.
func moveAcross(members []raftscript.MemberView, name string) string {
	var groups [][]string
	isInMajority := false
	for side := range members {
		var names []string
		for _, m := range members {
			if m.Side == side {
				names = append(names, m.Name)
			}
		}
		others := slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other == name })
		isInMajority = isInMajority || (len(others) < len(names) && 2*len(names) > len(members))
		if len(others) > 0 {
			groups = append(groups, others)
		}
	}
	slices.SortStableFunc(groups, func(a, b []string) int { return len(b) - len(a) })
	joined := 0
	if isInMajority {
		// Members that are cut off stay together only while they are a minority. Otherwise they would have a quorum.
		groups = append(groups, nil)
		joined = 1 + slices.IndexFunc(groups[1:], func(names []string) bool { return 2*(len(names)+1) < len(members) })
	}
	groups[joined] = slices.Sorted(slices.Values(append(groups[joined], name)))
	var sides []string
	for _, names := range groups {
		if len(names) > 0 {
			sides = append(sides, strings.Join(names, ","))
		}
	}
	if len(sides) == 1 {
		return "heal"
	}
	return "partition " + strings.Join(sides, " ")
}
