package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/atomicfile"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// followWait is the length of one poll.
	followWait = 30 * time.Second
	// eventLevel is the feature level from which a store records events.
	eventLevel = 6
	// restoredRevisions is reached only by a restore or recovery, which sets the revision to the time in microseconds.
	restoredRevisions = 1e15
)

// follower is one run of log --follow.
type follower struct {
	*command.Env
	*logOptions
	client *client.Client
	position
	// toldFloor ends the last gap that was reported.
	toldFloor uint64
}

// followLog runs until ctx ends, or until an error that no retry can cure.
func followLog(ctx context.Context, env *command.Env, c *client.Client, opts *logOptions) error {
	f := &follower{Env: env, logOptions: opts, client: c}
	err := f.start(ctx)
	for wait := time.Duration(0); err == nil; wait = followWait {
		err = f.catchUp(ctx, wait)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// start finds the first position: that of --state, or --from, or the present.
func (f *follower) start(ctx context.Context) error {
	present, err := f.read(ctx, math.MaxInt64, 0, 0)
	if err != nil {
		return err
	}
	cluster, err := f.cluster(ctx)
	if err != nil {
		return err
	}
	if cluster.FeatureLevel < eventLevel {
		f.Warnf("the store records only writes of keys; for events, run: %s settings set --feature-level %d", f.ProgramName(), eventLevel)
	}
	f.warnOfEmptySelection(ctx)
	f.belongTo(cluster)
	text, err := bounded.ReadFile(f.state, positionBytesMax)
	switch {
	case err == nil:
		return f.resume(string(text))
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("--state: %w", err)
	case f.Changed("from"):
		return f.advance(f.from.Revision)
	}
	return f.advance(present.Revision)
}

// warnOfEmptySelection warns of a name that may be mistyped. The follower would wait for ever.
func (f *follower) warnOfEmptySelection(ctx context.Context) {
	if f.Namespace != "" {
		f.WarnIfEmpty(ctx, f.client, f.Namespace, f.Prefix, client.ReadOptions{})
	}
	if f.Namespace == "" && f.Prefix != "" && f.historyLacks(ctx, client.ActivityOptions{Prefix: f.Prefix, Kind: "keys"}) {
		f.Warnf("history has no change of a key with the prefix %q; a prefix doesn't include the namespace", f.Prefix)
	}
	if f.Author != "" && f.historyLacks(ctx, client.ActivityOptions{Namespace: f.Namespace, Author: f.Author, Events: true}) {
		f.Warnf("history has no change by %q; name the author as the log prints it, such as token:ci", f.Author)
	}
}

// historyLacks reports whether the options certainly select nothing.
func (f *follower) historyLacks(ctx context.Context, o client.ActivityOptions) bool {
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	o.Limit = 1
	page, err := f.client.Activity(ctx, o)
	return err == nil && len(page.Revisions) == 0 && page.Next == 0
}

// resume continues at the position in the text of --state.
func (f *follower) resume(text string) error {
	saved, ok := parsePosition(text)
	if !ok {
		return fmt.Errorf("--state %s holds no revision; name another file, or remove it to start from now", f.state)
	}
	if saved.after != 0 { // Otherwise the last run was still looking for the time of --from.
		f.Since = time.Time{}
	}
	saved.store = cmp.Or(saved.store, f.store)
	f.position = saved
	return f.advance(saved.after)
}

func (f *follower) advance(revision uint64) error {
	f.after = revision
	if f.state == "" {
		return nil
	}
	return atomicfile.Write(f.state, f.encode())
}

func (f *follower) cluster(ctx context.Context) (cluster *client.Cluster, err error) {
	err = f.retry(ctx, "reading the cluster's ID", f.Timeout, func(ctx context.Context) (err error) {
		cluster, err = f.client.Cluster(ctx)
		return err
	})
	return cluster, err
}

// catchUp waits for revisions, and delivers them oldest first. Pages come newest first, so it
// walks back to the oldest page and keeps only the cursors on its way.
func (f *follower) catchUp(ctx context.Context, wait time.Duration) error {
	page, err := f.read(ctx, f.after, 0, wait)
	if err != nil {
		return err
	}
	cluster, err := f.cluster(ctx)
	if err != nil {
		return err
	}
	replaced, err := f.storeWasReplaced(ctx, cluster, page.Revision)
	if err != nil {
		return err
	}
	f.belongTo(cluster)
	if replaced {
		return f.startOver(ctx, page.Revision)
	}
	for cursors := []uint64{page.Revision + 1}; err == nil; page, err = f.read(ctx, f.after, cursors[len(cursors)-1], 0) {
		if page.Next != 0 {
			cursors = append(cursors, page.Next)
			continue
		}
		end := cursors[len(cursors)-1] - 1
		if err := f.deliverPage(ctx, page, end); err != nil || len(cursors) == 1 {
			return err
		}
		cursors = cursors[:len(cursors)-1]
	}
	return err
}

// storeWasReplaced reports whether the position belongs to another history than that of a
// store at a revision. A store that is created again may have the old ID and more revisions.
func (f *follower) storeWasReplaced(ctx context.Context, cluster *client.Cluster, revision uint64) (bool, error) {
	otherID := cluster.ClusterID != "" && cluster.ClusterID != f.store
	if otherID || revision < f.after {
		return true, nil
	}
	if f.witness.revision == 0 {
		return f.knowsNoMember(cluster), nil
	}
	var page *client.ActivityPage
	only := client.ActivityOptions{Namespace: f.Namespace, After: f.witness.revision - 1, Before: f.witness.revision + 1, Events: true}
	err := f.retry(ctx, "reading the log", f.Timeout, func(ctx context.Context) (err error) {
		page, err = f.client.Activity(ctx, only)
		return err
	})
	if err != nil {
		return false, err
	}
	if len(page.Revisions) == 0 { // History may have dropped it.
		return f.knowsNoMember(cluster), nil
	}
	return page.Revisions[0].Time.UnixMilli() != f.witness.millis, nil
}

// startOver reports a replaced store that is at a revision, and moves to its first new event.
func (f *follower) startOver(ctx context.Context, revision uint64) error {
	next := f.after // A restored store's history up to there was delivered.
	if revision < max(f.after, restoredRevisions) {
		next = 0
		f.toldFloor = 0
	}
	f.witness = witness{}
	return f.gap(ctx, next, fmt.Sprintf("the store was replaced after revision %d; its last events may be missing, and those of the new store follow", f.after))
}

func (f *follower) deliverPage(ctx context.Context, page *client.ActivityPage, end uint64) error {
	if page.Floor > f.toldFloor {
		f.toldFloor = page.Floor
		text := fmt.Sprintf("history no longer has changes of %s up to revision %d; some after revision %d may be missing", cmp.Or(f.Namespace, "some namespaces"), page.Floor, f.after)
		if err := f.gap(ctx, f.after, text); err != nil {
			return err
		}
	}
	for _, r := range slices.Backward(page.Revisions) {
		f.witness = witness{r.Revision, r.Time.UnixMilli()}
		if err := f.deliver(ctx, r, r.Revision); err != nil {
			return err
		}
	}
	if end == f.after {
		return nil
	}
	return f.advance(end)
}

// gap tells every output that events may be missing.
func (f *follower) gap(ctx context.Context, position uint64, text string) error {
	event := &client.ActivityEvent{Kinds: []string{"gap"}, Text: text}
	return f.deliver(ctx, client.Activity{Revision: position, Namespace: f.Namespace, Time: time.Now().UTC(), Changes: []client.KeyChange{}, Event: event}, position)
}

// deliver saves the position only after every output has taken the revision.
func (f *follower) deliver(ctx context.Context, r client.Activity, position uint64) error {
	cluster := cmp.Or(f.label, f.ClusterName())
	err := f.Show(r, func() error { return f.PrintLines(describeActivity(r)) })
	if err == nil && f.exec != "" {
		err = f.retry(ctx, "--exec", f.Timeout, func(ctx context.Context) error { return execEvent(ctx, f.Env, f.exec, cluster, r) })
	}
	if err == nil && f.webhookFile != "" {
		err = f.retry(ctx, "the webhook", f.Timeout, func(ctx context.Context) error { return postEvent(ctx, f.webhookFile, cluster, r) })
	}
	if err != nil {
		return err
	}
	return f.advance(position)
}

func (f *follower) read(ctx context.Context, after, before uint64, wait time.Duration) (page *client.ActivityPage, err error) {
	o := f.ActivityOptions
	o.After, o.Before, o.Wait = after, before, wait
	err = f.retry(ctx, "reading the log", wait+f.Timeout, func(ctx context.Context) (err error) {
		page, err = f.client.Activity(ctx, o)
		return err
	})
	return page, err
}

// retry repeats a step until it succeeds, ctx ends, or a node refuses the request for good.
func (f *follower) retry(ctx context.Context, what string, timeout time.Duration, step func(context.Context) error) error {
	for pauses := (bounded.Backoff{Min: time.Second, Max: time.Minute}); ; {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err := step(attempt)
		cancel()
		refusal, ok := errors.AsType[*client.Error](err)
		if err == nil || ctx.Err() != nil || ok && refusal.Code != "" && !refusal.Retryable && refusal.Status < http.StatusInternalServerError {
			return err
		}
		pause := pauses.Next()
		busy, fromWebhook := errors.AsType[*webhookError](err)
		if fromWebhook {
			pause = max(pause, busy.retryAfter)
		}
		f.Warnf("%s failed: %v; retrying in %v", what, command.Message(err), pause)
		if !bounded.Sleep(ctx, pause) {
			return err
		}
	}
}
