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

// This file is log --follow. It long-polls the store's history, and delivers each revision at least once. If
// revisions may be missing, because history was pruned or the store was replaced, it says so in an event of the
// kind "gap".

const (
	// followWait is the duration of one long poll.
	followWait = 30 * time.Second
	// eventLevel is the feature level from which a store records events.
	eventLevel = 6
	// restoredRevisionMin tells a restored store from a recreated one. A restore or recovery sets the revision
	// to the time in microseconds, which is above this value. A store that counts up from 0 never gets that far.
	restoredRevisionMin = 1e15
)

// logTailer holds the state of one run of log --follow.
type logTailer struct {
	*command.Env
	*logOptions
	client *client.Client
	// position is the progress that --state saves. It has the revision up to which all were delivered
	// (deliveredTo), the last delivered revision with its time (checkpoint), and the cluster's ID and members.
	position
	// reportedFloor is the floor (the revision up to which history was pruned) of the last reported gap.
	reportedFloor uint64
}

// followLog delivers new revisions until ctx ends or a permanent error occurs.
func followLog(ctx context.Context, env *command.Env, c *client.Client, opts *logOptions) error {
	t := &logTailer{Env: env, logOptions: opts, client: c}
	err := t.start(ctx)
	// The first round doesn't wait for new revisions.
	for wait := time.Duration(0); err == nil; wait = followWait {
		err = t.catchUp(ctx, wait)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// start sets the initial position. It prefers the --state file, then --from, then the store's current revision.
func (t *logTailer) start(ctx context.Context) error {
	// Ask for the revisions after the highest possible one. The page is empty, but has the current revision.
	emptyPage, err := t.read(ctx, math.MaxInt64, 0, 0)
	if err != nil {
		return err
	}
	cluster, err := t.readCluster(ctx)
	if err != nil {
		return err
	}
	if cluster.FeatureLevel < eventLevel {
		t.Warnf("the store records only writes of keys; for events, run: %s settings set --feature-level %d",
			t.ProgramName(), eventLevel)
	}
	t.warnOfEmptySelection(ctx)
	t.recordCluster(cluster)
	// Without --state, the name is empty, and the read fails with ErrNotExist.
	text, err := bounded.ReadFile(t.stateFile, positionBytesMax)
	switch {
	case err == nil:
		return t.resume(string(text))
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("--state: %w", err)
	case t.Changed("from"):
		return t.advance(t.from.Revision)
	}
	return t.advance(emptyPage.Revision)
}

// warnOfEmptySelection warns if the namespace, prefix or author matches nothing. After a typo, the command would
// wait forever.
func (t *logTailer) warnOfEmptySelection(ctx context.Context) {
	if t.Namespace != "" {
		t.WarnIfEmpty(ctx, t.client, t.Namespace, t.Prefix, client.ReadOptions{})
	}
	if t.Namespace == "" && t.Prefix != "" && t.historyLacks(ctx, client.ActivityOptions{Prefix: t.Prefix, Kind: "keys"}) {
		t.Warnf("history has no change of a key with the prefix %q; a prefix doesn't include the namespace", t.Prefix)
	}
	if t.Author != "" &&
		t.historyLacks(ctx, client.ActivityOptions{Namespace: t.Namespace, Author: t.Author, Events: true}) {
		t.Warnf("history has no change by %q; name the author as the log prints it, such as token:ci", t.Author)
	}
}

// historyLacks reports whether the options certainly select nothing.
func (t *logTailer) historyLacks(ctx context.Context, o client.ActivityOptions) bool {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	o.Limit = 1
	page, err := t.client.Activity(ctx, o)
	return err == nil && len(page.Revisions) == 0 && page.Next == 0
}

// resume continues at the position in the text of --state.
func (t *logTailer) resume(text string) error {
	saved, ok := parsePosition(text)
	if !ok {
		return fmt.Errorf("--state %s holds no revision; name another file, or remove it to start from now", t.stateFile)
	}
	// A time in --from (t.Since) only says where the first run starts. Drop it once a run has advanced.
	if saved.deliveredTo != 0 {
		t.Since = time.Time{}
	}
	saved.clusterID = cmp.Or(saved.clusterID, t.clusterID)
	t.position = saved
	return t.advance(saved.deliveredTo)
}

// advance moves the position to revision, and saves it in the --state file if there is one.
func (t *logTailer) advance(revision uint64) error {
	t.deliveredTo = revision
	if t.stateFile == "" {
		return nil
	}
	return atomicfile.Write(t.stateFile, t.encode())
}

func (t *logTailer) readCluster(ctx context.Context) (cluster *client.Cluster, err error) {
	err = t.retry(ctx, "reading the cluster's ID", t.Timeout, func(ctx context.Context) (err error) {
		cluster, err = t.client.Cluster(ctx)
		return err
	})
	return cluster, err
}

// catchUp waits for new revisions, and delivers them oldest first, although the node returns pages newest first.
// It keeps only a stack of cursors in memory. With the pages A (oldest), B and C, it reads C, B and A, delivers
// A, and then reads B and C again to deliver them.
func (t *logTailer) catchUp(ctx context.Context, wait time.Duration) error {
	page, err := t.read(ctx, t.deliveredTo, 0, wait)
	if err != nil {
		return err
	}
	cluster, err := t.readCluster(ctx)
	if err != nil {
		return err
	}
	replaced, err := t.storeWasReplaced(ctx, cluster, page.Revision)
	if err != nil {
		return err
	}
	t.recordCluster(cluster)
	if replaced {
		return t.startOver(ctx, page.Revision)
	}
	// A cursor is the exclusive upper bound of a page. page.Next is the cursor of the next older page, or 0 if
	// this page has the oldest undelivered revisions.
	for stack := []uint64{page.Revision + 1}; err == nil; page, err = t.read(ctx, t.deliveredTo, stack[len(stack)-1], 0) {
		if page.Next != 0 {
			stack = append(stack, page.Next)
			continue
		}
		end := stack[len(stack)-1] - 1
		if err := t.deliverPage(ctx, page, end); err != nil || len(stack) == 1 {
			return err
		}
		stack = stack[:len(stack)-1]
	}
	return err
}

// storeWasReplaced reports whether the store, now at revision, has a different history than the position refers
// to. Another cluster ID or a lower revision proves that. But a recreated store may have the old ID and more
// revisions. So it also checks that the store has the same time for the checkpoint's revision. If that revision
// isn't available, the store counts as replaced when none of its earlier members remains.
func (t *logTailer) storeWasReplaced(ctx context.Context, cluster *client.Cluster, revision uint64) (bool, error) {
	otherID := cluster.ClusterID != "" && cluster.ClusterID != t.clusterID
	if otherID || revision < t.deliveredTo {
		return true, nil
	}
	if t.checkpoint.revision == 0 {
		return t.allMembersReplaced(cluster), nil
	}
	var page *client.ActivityPage
	checkpointQuery := client.ActivityOptions{
		Namespace: t.Namespace,
		After:     t.checkpoint.revision - 1,
		Before:    t.checkpoint.revision + 1,
		Events:    true,
	}
	err := t.retry(ctx, "reading the log", t.Timeout, func(ctx context.Context) (err error) {
		page, err = t.client.Activity(ctx, checkpointQuery)
		return err
	})
	if err != nil {
		return false, err
	}
	if len(page.Revisions) == 0 { // The checkpoint may have been pruned from history.
		return t.allMembersReplaced(cluster), nil
	}
	return page.Revisions[0].Time.UnixMilli() != t.checkpoint.millis, nil
}

// startOver delivers a gap event for a replaced store, which is now at revision. It moves the position to just
// before that store's first undelivered event.
func (t *logTailer) startOver(ctx context.Context, revision uint64) error {
	resumeAfter := t.deliveredTo // A restored store shares the history that was already delivered.
	// A recreated store, or one that is behind the position, is delivered from its start.
	if revision < max(t.deliveredTo, restoredRevisionMin) {
		resumeAfter = 0
		t.reportedFloor = 0
	}
	t.checkpoint = checkpoint{}
	return t.deliverGap(ctx, resumeAfter, fmt.Sprintf("the store was replaced after revision %d; its last events may be missing, and those of the new store follow",
		t.deliveredTo))
}

// deliverPage delivers a page's revisions oldest first, and advances the position to end. If history was pruned
// further than last reported, it first delivers a gap event.
func (t *logTailer) deliverPage(ctx context.Context, page *client.ActivityPage, end uint64) error {
	if page.Floor > t.reportedFloor {
		t.reportedFloor = page.Floor
		text := fmt.Sprintf("history no longer has changes of %s up to revision %d; some after revision %d may be missing",
			cmp.Or(t.Namespace, "some namespaces"), page.Floor, t.deliveredTo)
		if err := t.deliverGap(ctx, t.deliveredTo, text); err != nil {
			return err
		}
	}
	for _, r := range slices.Backward(page.Revisions) {
		t.checkpoint = checkpoint{r.Revision, r.Time.UnixMilli()}
		if err := t.deliver(ctx, r, r.Revision); err != nil {
			return err
		}
	}
	if end == t.deliveredTo {
		return nil
	}
	return t.advance(end)
}

// deliverGap notifies every output that events may be missing, and then moves the position to newPosition.
func (t *logTailer) deliverGap(ctx context.Context, newPosition uint64, text string) error {
	event := &client.ActivityEvent{Kinds: []string{"gap"}, Text: text}
	return t.deliver(ctx, client.Activity{Revision: newPosition, Namespace: t.Namespace,
		Time: time.Now().UTC(), Changes: []client.KeyChange{}, Event: event}, newPosition)
}

// deliver sends a revision to standard output, --exec and the webhook. It saves the position only after all of
// them have succeeded, so each revision arrives at least once.
func (t *logTailer) deliver(ctx context.Context, r client.Activity, position uint64) error {
	cluster := cmp.Or(t.label, t.ClusterName())
	err := t.Show(r, func() error { return t.PrintLines(describeActivity(r)) })
	if err == nil && t.exec != "" {
		err = t.retry(ctx, "--exec", t.Timeout, func(ctx context.Context) error {
			return execEvent(ctx, t.Env, t.exec, cluster, r)
		})
	}
	if err == nil && t.webhookFile != "" {
		err = t.retry(ctx, "the webhook", t.Timeout, func(ctx context.Context) error {
			return postEvent(ctx, t.webhookFile, cluster, r)
		})
	}
	if err != nil {
		return err
	}
	return t.advance(position)
}

// read returns the newest page of revisions between after and before, both exclusive. A before of 0 sets no
// upper bound. The node waits up to wait for a revision.
func (t *logTailer) read(
	ctx context.Context, after, before uint64, wait time.Duration,
) (page *client.ActivityPage, err error) {
	o := t.ActivityOptions
	o.After, o.Before, o.Wait = after, before, wait
	err = t.retry(ctx, "reading the log", wait+t.Timeout, func(ctx context.Context) (err error) {
		page, err = t.client.Activity(ctx, o)
		return err
	})
	return page, err
}

// retry repeats a step with backoff until it succeeds, ctx ends, or a node returns a permanent error. timeout
// limits each attempt.
func (t *logTailer) retry(
	ctx context.Context, stepName string, timeout time.Duration, step func(context.Context) error,
) error {
	for backoff := (bounded.Backoff{Min: time.Second, Max: time.Minute}); ; {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err := step(attempt)
		cancel()
		failure, ok := errors.AsType[*client.Error](err)
		// An error is permanent if a node sent it with a status below 500 and didn't mark it as retryable.
		if err == nil || ctx.Err() != nil ||
			(ok && failure.Code != "" && !failure.Retryable && failure.Status < http.StatusInternalServerError) {
			return err
		}
		delay := backoff.Next()
		webhookErr, fromWebhook := errors.AsType[*webhookError](err)
		if fromWebhook {
			delay = max(delay, webhookErr.retryAfter)
		}
		t.Warnf("%s failed: %v; retrying in %v", stepName, command.Message(err), delay)
		if !bounded.Sleep(ctx, delay) {
			return err
		}
	}
}
