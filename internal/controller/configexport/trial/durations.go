package trial

import "time"

// These are all fixed durations of the rules. Each answers one question, so look here before you add one.
const (
	// restartTime is how long the kubelet may take to restart a container without a back-off, and to report that.
	restartTime = 5 * time.Second
	// steadyTime is how long a container must run, or a pod stay ready, to rule out a failure soon after the start.
	steadyTime = 10 * time.Second
	// noticeTime is the time within which a running operator sees an exit or a failure, and reports it.
	noticeTime = 10 * time.Second
	// startMargin is how much longer than usual a pod may take to start before it is overdue.
	startMargin = 10 * time.Second
	// outageDelay is how long a failure on the stable content must last before the operator acts on it.
	outageDelay = 10 * time.Second
	// recoveryTime is how long a crashed container may be down before it looks like a crash loop. It covers the
	// kubelet's first two restarts: one at once, and one after a back-off of 10 s.
	recoveryTime = 15 * time.Second
	// rolloutGracePeriod is how long the update after an edit waits for a rollout to start, in case new keys were
	// deployed together with the edit. Without that wait, a workload that has no trial pod would restart with the edited
	// spec and the old keys, a combination that no commit contains.
	rolloutGracePeriod = 20 * time.Second
	// unreadyLimit is how long a pod may be out of service before that counts, or counts again. It applies to a pod that
	// was ready, that keeps failing, or that waits for the kubelet.
	unreadyLimit = 30 * time.Second
	// stallTime is how long an update may make no progress before it can count as blocked. Old pods take time to
	// free their capacity.
	stallTime = 45 * time.Second
	// lapseLimit is how long a new template's pod may wait for a migration or a key, or be unready after it was ready.
	lapseLimit = time.Minute
	// A workload without a trial that fails on both contents alternates between them, for these times. Staying on
	// either would keep it down when only the other begins to work.
	candidateTurn = 2 * time.Minute
	stableTurn    = 30 * time.Second
	// defaultProgressDeadline is Kubernetes' default for a Deployment's progressDeadlineSeconds.
	defaultProgressDeadline = 10 * time.Minute
	// longRunTime is the run time from which a recurring exit needs no polling. The full reconcile at the end of
	// each idle period notices soon enough that such an exit has stopped.
	longRunTime = 30 * time.Minute
)
