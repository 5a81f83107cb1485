package rollouts

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// namedRejections limits the readers that a summary names.
	namedRejections = 3
	// asideTimeout limits a read that only adds to a command's result.
	asideTimeout = 3 * time.Second
)

// summary is a channel and the condition of its readers. A rollout's state doesn't show that
// condition: all readers may crash after it has completed.
type summary struct {
	*client.Channel
	// Readers is nil if the leader didn't answer.
	Readers *readerHealth `json:"readers,omitempty"`
}

// readerHealth counts the readers of a channel that haven't left.
type readerHealth struct {
	Total    int `json:"total"`
	Rejected int `json:"rejected"`
	Silent   int `json:"silent"`
	// FailOnStable also counts readers that are silent in a crash back-off, or that run a candidate.
	FailOnStable int `json:"failOnStable"`
	// Incomplete says why readers may be missing.
	Incomplete string `json:"incomplete,omitempty"`
	// rejections names the first rejecting readers, each with its reason.
	rejections []string
}

// summarize asks the leader about a channel's readers. It warns if that fails.
func summarize(env *command.Env, c *client.Client, namespace string, channel *client.Channel) summary {
	ctx, cancel := context.WithTimeout(env.Cmd.Context(), min(asideTimeout, env.Timeout))
	defer cancel()
	page, err := c.Readers(ctx, namespace, client.ReadersOptions{
		Prefix: channel.Policy.Prefix, Channel: channel.Name, State: client.ReaderRejected, Limit: namedRejections,
	})
	if err != nil {
		if !errors.Is(err, client.CodeNoEndpoint) {
			env.WarnOnce(fmt.Sprintf("the readers may be failing, because their state is unknown: %v", command.Message(err)))
		}
		return summary{Channel: channel}
	}
	health := &readerHealth{Rejected: page.Counts[client.ReaderRejected], Silent: page.Counts[client.ReaderSilent], Incomplete: page.Incomplete}
	for state, count := range page.Counts {
		if state != client.ReaderLeaving {
			health.Total += count
		}
	}
	for _, document := range page.Documents {
		health.FailOnStable += document.Failing
	}
	for _, reader := range page.Readers {
		health.rejections = append(health.rejections, fmt.Sprintf("%s: %s", reader.Name, describeRejection(reader.Reason, reader.ExitStatus)))
	}
	if health.Rejected > len(health.rejections) {
		health.rejections = append(health.rejections, "...")
	}
	return summary{channel, health}
}

// describeRejection adds the exit status of a crash to a reader's reason.
func describeRejection(reason client.RejectReason, exitStatus int) string {
	if exitStatus == 0 {
		return string(reason)
	}
	return fmt.Sprintf("%s with exit status %d", reason, exitStatus)
}

// trouble describes the failing readers, or returns "" if there are none.
func (s summary) trouble() string {
	h := s.Readers
	if h == nil {
		return ""
	}
	var facts []string
	if h.Rejected > 0 {
		facts = append(facts, fmt.Sprintf("%d of %d rejected (%s)", h.Rejected, h.Total, strings.Join(h.rejections, ", ")))
	}
	if h.Silent > 0 {
		facts = append(facts, fmt.Sprintf("%d of %d silent", h.Silent, h.Total))
	}
	if h.FailOnStable > 0 {
		facts = append(facts, fmt.Sprintf("%d of %d failed on the stable release", h.FailOnStable, h.Total))
	}
	return strings.Join(facts, ", ")
}

// troubleAfter returns the trouble behind a label, or "" if there is none.
func (s summary) troubleAfter(label string) string {
	if s.trouble() == "" {
		return ""
	}
	return label + s.trouble()
}

func (s summary) isIncomplete() bool { return s.Readers != nil && s.Readers.Incomplete != "" }

// warnIfIncomplete keeps a summary without trouble from passing for a healthy one.
func (s summary) warnIfIncomplete(env *command.Env) {
	if s.isIncomplete() {
		env.Warnf("readers may be missing: %s", s.Readers.Incomplete)
	}
}

// warnOfReaders follows the result of a command that changed a rollout, or waited for one.
func (t *channelTarget) warnOfReaders(env *command.Env, c *client.Client, channel *client.Channel) {
	trouble := summarize(env, c, t.namespace, channel).trouble()
	if trouble != "" {
		env.Warnf("the last reports of the channel's readers show failures: %s", trouble)
	}
}

// showSummary prints the channel and the condition of its readers.
func (t *channelTarget) showSummary(ctx context.Context, env *command.Env, text func(summary) string) error {
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	channel, err := t.read(ctx, c)
	if err != nil {
		return err
	}
	s := summarize(env, c, t.namespace, channel)
	s.warnIfIncomplete(env)
	return env.ShowLine(s, text(s))
}
