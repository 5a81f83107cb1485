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

// This file adds the health of a channel's readers to the output of commands. A reader is a program that gets
// its configuration through the channel, and reports whether it works. It runs the channel's stable release or,
// during a rollout, the new release, called the candidate.

const (
	// namedRejectionsMax limits the readers that a summary names.
	namedRejectionsMax = 3
	// optionalReadTimeout limits a read that only adds to a command's result.
	optionalReadTimeout = 3 * time.Second
)

// channelSummary holds a channel and the health of its readers. The rollout's state doesn't imply their health:
// all readers may crash after the rollout has completed.
type channelSummary struct {
	*client.Channel
	// Readers is nil if the leader didn't answer.
	Readers *readerHealth `json:"readers,omitempty"`
}

// readerHealth counts the readers of a channel that haven't left.
type readerHealth struct {
	Total int `json:"total"`
	// Rejected counts the readers that can't run with their configuration.
	Rejected int `json:"rejected"`
	// Silent counts the readers that have stopped reporting.
	Silent int `json:"silent"`
	// FailOnStable counts the readers that failed on the stable release, even if they are now silent in a crash
	// back-off or run a candidate.
	FailOnStable int `json:"failOnStable"`
	// Incomplete says why readers may be missing.
	Incomplete string `json:"incomplete,omitempty"`
	// rejections names the first rejecting readers, each with its reason.
	rejections []string
}

// summarize asks the leader about a channel's readers. It warns if that fails.
func summarize(env *command.Env, c *client.Client, namespace string, channel *client.Channel) channelSummary {
	ctx, cancel := context.WithTimeout(env.Cmd.Context(), min(optionalReadTimeout, env.Timeout))
	defer cancel()
	// State and Limit narrow only page.Readers. The page's counts still cover all readers of the channel.
	page, err := c.Readers(ctx, namespace, client.ReadersOptions{
		Prefix: channel.Policy.Prefix, Channel: channel.Name, State: client.ReaderRejected, Limit: namedRejectionsMax,
	})
	if err != nil {
		// CodeNoEndpoint comes from a node that is too old to track readers.
		if !errors.Is(err, client.CodeNoEndpoint) {
			env.WarnOnce(fmt.Sprintf("the readers may be failing, because their state is unknown: %v", command.Message(err)))
		}
		return channelSummary{Channel: channel}
	}
	health := &readerHealth{
		Rejected:   page.Counts[client.ReaderRejected],
		Silent:     page.Counts[client.ReaderSilent],
		Incomplete: page.Incomplete,
	}
	for state, count := range page.Counts {
		if state != client.ReaderLeaving {
			health.Total += count
		}
	}
	for _, document := range page.Documents {
		health.FailOnStable += document.Failing
	}
	for _, reader := range page.Readers {
		health.rejections = append(health.rejections,
			fmt.Sprintf("%s: %s", reader.Name, describeRejection(reader.Reason, reader.ExitStatus)))
	}
	if health.Rejected > len(health.rejections) {
		health.rejections = append(health.rejections, "...")
	}
	return channelSummary{channel, health}
}

// describeRejection adds the exit status of a crash to a reader's reason.
func describeRejection(reason client.RejectReason, exitStatus int) string {
	if exitStatus == 0 {
		return string(reason)
	}
	return fmt.Sprintf("%s with exit status %d", reason, exitStatus)
}

// describeFailures describes the failing readers, or returns "" if there are none.
func (s channelSummary) describeFailures() string {
	h := s.Readers
	if h == nil {
		return ""
	}
	var parts []string
	if h.Rejected > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d rejected (%s)", h.Rejected, h.Total, strings.Join(h.rejections, ", ")))
	}
	if h.Silent > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d silent", h.Silent, h.Total))
	}
	if h.FailOnStable > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d failed on the stable release", h.FailOnStable, h.Total))
	}
	return strings.Join(parts, ", ")
}

// labelledFailures returns label followed by describeFailures, or "" if no reader fails.
func (s channelSummary) labelledFailures(label string) string {
	if s.describeFailures() == "" {
		return ""
	}
	return label + s.describeFailures()
}

func (s channelSummary) isIncomplete() bool { return s.Readers != nil && s.Readers.Incomplete != "" }

// warnIfIncomplete warns if readers may be missing, so that a summary without failures isn't mistaken for a
// healthy channel.
func (s channelSummary) warnIfIncomplete(env *command.Env) {
	if s.isIncomplete() {
		env.Warnf("readers may be missing: %s", s.Readers.Incomplete)
	}
}

// warnOfReaders warns if any of the channel's readers fail. Commands call it after they have changed or awaited
// a rollout.
func (t *channelTarget) warnOfReaders(env *command.Env, c *client.Client, channel *client.Channel) {
	failures := summarize(env, c, t.namespace, channel).describeFailures()
	if failures != "" {
		env.Warnf("the last reports of the channel's readers show failures: %s", failures)
	}
}

// showSummary prints the channel and the condition of its readers.
func (t *channelTarget) showSummary(ctx context.Context, env *command.Env, text func(channelSummary) string) error {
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
