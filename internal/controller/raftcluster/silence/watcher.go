package silence

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// A leader's contacts say, for each Raft member, whether the leader has recently heard from it. A long poll
// returns when they differ from the version that the caller passes as after.

const (
	// pollDelay separates two polls of one member. It limits the cost of a member that flaps.
	pollDelay = 100 * time.Millisecond
	// maxRetryDelay is the longest backoff after a failed poll.
	maxRetryDelay = 4 * time.Second
)

// PollFunc calls admin.Client.AwaitContacts on the named member.
type PollFunc func(ctx context.Context, member, after string) (admin.Contacts, error)

// Watcher follows the contacts of one cluster's leader. It keeps one long poll open to the leader or,
// while it knows no leader, one to each member. It is safe for concurrent use.
type Watcher struct {
	poll     PollFunc
	onChange func()
	// membersChanged restarts the search for a leader.
	membersChanged chan struct{}

	mu       sync.Mutex
	members  []string
	contacts admin.Contacts
	// following is set while the long polls to a leader succeed.
	following bool
	// leaderSeen is when a leader last responded. It has no meaning while following is set.
	leaderSeen time.Time
}

// NewWatcher returns a watcher without members. Run calls onChange when it finds or loses a leader,
// and when the leader's contacts change.
func NewWatcher(poll PollFunc, onChange func()) *Watcher {
	return &Watcher{poll: poll, onChange: onChange, membersChanged: make(chan struct{}, 1), leaderSeen: time.Now()}
}

// SetMembers sets the names of the members among which to look for a leader.
func (w *Watcher) SetMembers(names []string) {
	names = slices.Sorted(slices.Values(names))
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Equal(w.members, names) {
		return
	}
	w.members = names
	select {
	case w.membersChanged <- struct{}{}:
	default:
	}
}

// SetFallback supplies contacts that the caller derived from a leader's status, or the zero value if
// it found no leader. They count only while no long poll reaches a leader, as when the polls time out.
func (w *Watcher) SetFallback(contacts admin.Contacts) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.following {
		return
	}
	w.contacts = contacts
	if contacts.Leader != "" {
		w.leaderSeen = time.Now()
	}
}

// Report returns the latest contacts. The caller must not modify its map.
func (w *Watcher) Report() Report {
	w.mu.Lock()
	defer w.mu.Unlock()
	report := Report{Members: w.contacts.Members}
	if !w.following {
		report.SinceLeader = time.Since(w.leaderSeen)
	}
	return report
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if contacts, found := w.findLeader(ctx); found {
			w.followLeader(ctx, contacts)
		}
	}
}

// findLeader polls all members at once, and returns the contacts of the first one that leads.
// It gives up when the members change or ctx ends.
func (w *Watcher) findLeader(ctx context.Context) (contacts admin.Contacts, found bool) {
	members := w.takeMembers()
	var polls sync.WaitGroup
	defer polls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	leaders := make(chan admin.Contacts, len(members))
	for _, member := range members {
		polls.Go(func() { w.awaitLeadership(ctx, member, leaders) })
	}
	select {
	case contacts = <-leaders:
		return contacts, true
	case <-w.membersChanged:
	case <-ctx.Done():
	}
	return admin.Contacts{}, false
}

// takeMembers returns the members, and clears the signal of any earlier change.
func (w *Watcher) takeMembers() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-w.membersChanged:
	default:
	}
	return w.members
}

// awaitLeadership polls a member until it leads, and then sends its contacts to leaders.
func (w *Watcher) awaitLeadership(ctx context.Context, member string, leaders chan<- admin.Contacts) {
	backoff := bounded.Backoff{Min: pollDelay, Max: maxRetryDelay}
	for {
		contacts, err := w.poll(ctx, member, "")
		if err == nil && contacts.Leader == member {
			leaders <- contacts
			return
		}
		delay := pollDelay
		if err != nil {
			delay = backoff.Next()
		}
		if !bounded.Sleep(ctx, delay) {
			return
		}
	}
}

// followLeader publishes a leader's contacts until it steps down or a poll fails.
func (w *Watcher) followLeader(ctx context.Context, contacts admin.Contacts) {
	defer w.publish(admin.Contacts{})
	leader := contacts.Leader
	for contacts.Leader == leader {
		w.publish(contacts)
		if !bounded.Sleep(ctx, pollDelay) {
			return
		}
		var err error
		if contacts, err = w.poll(ctx, leader, contacts.Version); err != nil {
			return
		}
	}
}

// publish records a leader's contacts, or the loss of the leader if they are the zero value.
func (w *Watcher) publish(contacts admin.Contacts) {
	w.mu.Lock()
	changed := contacts.Version != w.contacts.Version
	w.contacts = contacts
	w.following = contacts.Leader != ""
	w.leaderSeen = time.Now()
	w.mu.Unlock()
	if changed {
		w.onChange()
	}
}
