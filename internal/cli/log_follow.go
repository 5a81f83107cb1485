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
	// followWait is the duration of one long poll.
	followWait = 30 * time.Second
	// eventLevel is the feature level from which a store records events.
	eventLevel = 6
	// restoredRevisionMin identifies a restored store. Only a restore or recovery reaches this revision, because
	// it sets the revision to the time in microseconds.
	restoredRevisionMin = 1e15
)

// logTailer holds the state of one run of log --follow.
type logTailer struct {
	*command.Env
	*logOptions
	client *client.Client
	position
	// reportedFloor is the floor (the revision up to which history was pruned) of the last reported gap.
	reportedFloor uint64
}

// followLog delivers new revisions until ctx ends or a permanent error occurs.
func followLog(ctx context.Context, env *command.Env, c *client.Client, opts *logOptions) error {
	f := &logTailer{Env: env, logOptions: opts, client: c}
	err := f.start(ctx)
	for wait := time.Duration(0); err == nil; wait = followWait {
		err = f.catchUp(ctx, wait)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// start sets the initial position. It prefers the --state file, then --from, then the store's current revision.
func (f *logTailer) start(ctx context.Context) error {
	present, err := f.read(ctx, math.MaxInt64, 0, 0)
	if err != nil {
		return err
	}
	cluster, err := f.cluster(ctx)
	if err != nil {
		return err
	}
	if cluster.FeatureLevel < eventLevel {
		f.Warnf("the store records only writes of keys; for events, run: %s settings set --feature-level %d",
			f.ProgramName(), eventLevel)
	}
	f.warnOfEmptySelection(ctx)
	f.recordCluster(cluster)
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

// warnOfEmptySelection warns if the namespace, prefix or author matches nothing. After a typo, the command would
// wait forever.
func (f *logTailer) warnOfEmptySelection(ctx context.Context) {
	if f.Namespace != "" {
		f.WarnIfEmpty(ctx, f.client, f.Namespace, f.Prefix, client.ReadOptions{})
	}
	if f.Namespace == "" && f.Prefix != "" && f.historyLacks(ctx, client.ActivityOptions{Prefix: f.Prefix, Kind: "keys"}) {
		f.Warnf("history has no change of a key with the prefix %q; a prefix doesn't include the namespace", f.Prefix)
	}
	if f.Author != "" &&
		f.historyLacks(ctx, client.ActivityOptions{Namespace: f.Namespace, Author: f.Author, Events: true}) {
		f.Warnf("history has no change by %q; name the author as the log prints it, such as token:ci", f.Author)
	}
}

// historyLacks reports whether the options certainly select nothing.
func (f *logTailer) historyLacks(ctx context.Context, o client.ActivityOptions) bool {
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	o.Limit = 1
	page, err := f.client.Activity(ctx, o)
	return err == nil && len(page.Revisions) == 0 && page.Next == 0
}

// resume continues at the position in the text of --state.
func (f *logTailer) resume(text string) error {
	saved, ok := parsePosition(text)
	if !ok {
		return fmt.Errorf("--state %s holds no revision; name another file, or remove it to start from now", f.state)
	}
	if saved.after != 0 { // Otherwise the last run was still looking for the time of --from.
		f.Since = time.Time{}
	}
	saved.clusterID = cmp.Or(saved.clusterID, f.clusterID)
	f.position = saved
	return f.advance(saved.after)
}

// advance moves the position to revision, and saves it in the --state file if there is one.
func (f *logTailer) advance(revision uint64) error {
	f.after = revision
	if f.state == "" {
		return nil
	}
	return atomicfile.Write(f.state, f.encode())
}

func (f *logTailer) cluster(ctx context.Context) (cluster *client.Cluster, err error) {
	err = f.retry(ctx, "reading the cluster's ID", f.Timeout, func(ctx context.Context) (err error) {
		cluster, err = f.client.Cluster(ctx)
		return err
	})
	return cluster, err
}

// catchUp waits for new revisions, and delivers them oldest first. The node returns pages newest first. So
// catchUp pages back to the oldest, keeping only a stack of cursors, and then reads the newer pages again as it
// pops them.
func (f *logTailer) catchUp(ctx context.Context, wait time.Duration) error {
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
	f.recordCluster(cluster)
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

// storeWasReplaced reports whether the store, now at revision, has a different history than the position refers
// to. The cluster ID and the revision aren't enough to decide: a recreated store may have the old ID and more
// revisions. So it also compares the checkpoint's time or, failing that, the members' IDs.
func (f *logTailer) storeWasReplaced(ctx context.Context, cluster *client.Cluster, revision uint64) (bool, error) {
	otherID := cluster.ClusterID != "" && cluster.ClusterID != f.clusterID
	if otherID || revision < f.after {
		return true, nil
	}
	if f.checkpoint.revision == 0 {
		return f.allMembersReplaced(cluster), nil
	}
	var page *client.ActivityPage
	checkpointQuery := client.ActivityOptions{
		Namespace: f.Namespace,
		After:     f.checkpoint.revision - 1,
		Before:    f.checkpoint.revision + 1,
		Events:    true,
	}
	err := f.retry(ctx, "reading the log", f.Timeout, func(ctx context.Context) (err error) {
		page, err = f.client.Activity(ctx, checkpointQuery)
		return err
	})
	if err != nil {
		return false, err
	}
	if len(page.Revisions) == 0 { // The checkpoint may have been pruned from history.
		return f.allMembersReplaced(cluster), nil
	}
	return page.Revisions[0].Time.UnixMilli() != f.checkpoint.millis, nil
}

// startOver delivers a gap event for a replaced store, which is now at revision. It moves the position to just
// before that store's first undelivered event.
func (f *logTailer) startOver(ctx context.Context, revision uint64) error {
	next := f.after // A restored store shares the history that was already delivered.
	if revision < max(f.after, restoredRevisionMin) {
		next = 0
		f.reportedFloor = 0
	}
	f.checkpoint = checkpoint{}
	return f.deliverGap(ctx, next, fmt.Sprintf("the store was replaced after revision %d; its last events may be missing, and those of the new store follow", f.after))
}

// deliverPage delivers a page's revisions oldest first, and advances the position to end. If history was pruned
// further than last reported, it first delivers a gap event.
func (f *logTailer) deliverPage(ctx context.Context, page *client.ActivityPage, end uint64) error {
	if page.Floor > f.reportedFloor {
		f.reportedFloor = page.Floor
		text := fmt.Sprintf("history no longer has changes of %s up to revision %d; some after revision %d may be missing",
			cmp.Or(f.Namespace, "some namespaces"), page.Floor, f.after)
		if err := f.deliverGap(ctx, f.after, text); err != nil {
			return err
		}
	}
	for _, r := range slices.Backward(page.Revisions) {
		f.checkpoint = checkpoint{r.Revision, r.Time.UnixMilli()}
		if err := f.deliver(ctx, r, r.Revision); err != nil {
			return err
		}
	}
	if end == f.after {
		return nil
	}
	return f.advance(end)
}

// deliverGap notifies every output that events may be missing, and moves to position.
func (f *logTailer) deliverGap(ctx context.Context, position uint64, text string) error {
	event := &client.ActivityEvent{Kinds: []string{"gap"}, Text: text}
	return f.deliver(ctx, client.Activity{Revision: position, Namespace: f.Namespace,
		Time: time.Now().UTC(), Changes: []client.KeyChange{}, Event: event}, position)
}

// deliver sends a revision to standard output, --exec and the webhook. It saves the position only after all of
// them have succeeded, so each revision arrives at least once.
func (f *logTailer) deliver(ctx context.Context, r client.Activity, position uint64) error {
	cluster := cmp.Or(f.label, f.ClusterName())
	err := f.Show(r, func() error { return f.PrintLines(describeActivity(r)) })
	if err == nil && f.exec != "" {
		err = f.retry(ctx, "--exec", f.Timeout, func(ctx context.Context) error {
			return execEvent(ctx, f.Env, f.exec, cluster, r)
		})
	}
	if err == nil && f.webhookFile != "" {
		err = f.retry(ctx, "the webhook", f.Timeout, func(ctx context.Context) error {
			return postEvent(ctx, f.webhookFile, cluster, r)
		})
	}
	if err != nil {
		return err
	}
	return f.advance(position)
}

func (f *logTailer) read(
	ctx context.Context, after, before uint64, wait time.Duration,
) (page *client.ActivityPage, err error) {
	o := f.ActivityOptions
	o.After, o.Before, o.Wait = after, before, wait
	err = f.retry(ctx, "reading the log", wait+f.Timeout, func(ctx context.Context) (err error) {
		page, err = f.client.Activity(ctx, o)
		return err
	})
	return page, err
}

// retry repeats a step with backoff until it succeeds, ctx ends, or a node returns a permanent error. timeout
// limits each attempt.
func (f *logTailer) retry(
	ctx context.Context, stepName string, timeout time.Duration, step func(context.Context) error,
) error {
	for backoff := (bounded.Backoff{Min: time.Second, Max: time.Minute}); ; {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err := step(attempt)
		cancel()
		failure, ok := errors.AsType[*client.Error](err)
		if err == nil || ctx.Err() != nil ||
			(ok && failure.Code != "" && !failure.Retryable && failure.Status < http.StatusInternalServerError) {
			return err
		}
		delay := backoff.Next()
		webhookErr, fromWebhook := errors.AsType[*webhookError](err)
		if fromWebhook {
			delay = max(delay, webhookErr.retryAfter)
		}
		f.Warnf("%s failed: %v; retrying in %v", stepName, command.Message(err), delay)
		if !bounded.Sleep(ctx, delay) {
			return err
		}
	}
}
