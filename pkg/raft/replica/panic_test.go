package replica_test

import (
	"errors"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// panickingSender panics on the goroutine that delivered a message, which would recover from the panic.
type panickingSender struct{ replica.Sender }

// Send implements replica.Sender.
func (w panickingSender) Send(messages []raft.Message) {
	if strings.Contains(string(debug.Stack()), ".Receive(") {
		panic("this cannot be")
	}
	defer func() { _ = recover() }()
	w.Sender.Send(messages)
}

func TestAPanicOfTheLoopEndsTheProcessThoughTheCallerWouldSurviveIt(t *testing.T) {
	const marker = "CONCLAVE_TEST_PANIC"
	if os.Getenv(marker) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=1m")
		child.Env = append(os.Environ(), marker+"=yes")
		out, err := child.CombinedOutput()
		if ended := new(exec.ExitError); !errors.As(err, &ended) || !strings.Contains(string(out), "panic: this cannot be") {
			t.Errorf("the process ended with %v and said\n%s", err, out)
		}
		return
	}
	c := startCluster(t, 3, func(o *replica.Options) { o.Sender = panickingSender{o.Sender} })
	<-c.errs[0]
}
