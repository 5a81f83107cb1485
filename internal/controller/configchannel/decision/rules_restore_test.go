package decision_test

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
)

// In these tables, inStore is the backup, and inStatus is what happened after it. By default,
// the backup has the stable release a.

// restored gives the store a new cluster ID, and the operator has set the policy there.
func restored(o *decision.Observed) { o.ClusterID, o.Status.ClusterID = "2", "2" }

func caughtUp(o *decision.Observed)     { o.Status.CaughtUpClusterID = o.ClusterID }
func channelHeld(o *decision.Observed)  { o.Channel.Held = "of a restore" }
func hadApprovers(o *decision.Observed) { o.Status.Rollout.Guarded = true }
func overrode(o *decision.Observed)     { o.Status.Rollout.Digest, o.Status.Rollout.Overrides = "a", true }

func previous(release string) edit {
	return func(o *decision.Observed) { o.Channel.Previous = release }
}

var (
	bBecameStable = all(restored, keys("b"), inStatus("b", completed, "b"))
	// cRanOnB is the manual's example: b became stable, and c was rolling out.
	cRanOnB = all(restored, keys("c"), inStatus("c", running, "b"))
	holds   = want{
		action: decision.Hold,
		reason: "the restored store lacks release b, which was stable",
		ready:  "Progressing",
		behind: true,
	}
)

func TestRulesOfRepairs(t *testing.T) {
	backupRunsB := all(restored, keys("b"), inStore("b", running, "a"))
	repeats := func(action decision.Action, reason string) want {
		return want{
			action: action,
			reason: reason,
			ready:  "Progressing",
			says:   "repeating what happened after the backup",
			behind: true,
		}
	}
	checkRules(t, []rule{
		{"a complete backup needs nothing", given{restored}, synced},
		{"a rollout that still ran goes on", given{backupRunsB, inStatus("b", running, "a")}, want{
			ready: "Progressing", says: "Release b is at step",
		}},
		{"a completion is repeated", given{backupRunsB, inStatus("b", completed, "b")}, repeats(decision.Promote, "")},
		{"also under a later rollout", given{backupRunsB, cRanOnB}, repeats(decision.Promote, "")},
		{"but never without its approval",
			given{backupRunsB, inStatus("b", completed, "b"), withApprovers, unapproved}, holds},
		{"a withdrawal is repeated with its reason", given{backupRunsB, inStatus("b", withdrawn, "a")},
			repeats(decision.Withdraw, "the recorded reason")},
		{"a replaced rollout is withdrawn", given{backupRunsB, inStatus("c", running, "a")},
			repeats(decision.Withdraw, "a later rollout had replaced it before the store was restored")},
		{"so is one that was undone", given{backupRunsB, inStatus("b", undone, "a")},
			repeats(decision.Withdraw, "it had been undone before the store was restored")},
		{"an undo is repeated", given{restored, keys("b"), inStore("b", completed, "b"),
			previous("a"), inStatus("b", undone, "a")}, repeats(decision.Undo, "")},
		{"a person's undo is no loss", given{keys("b"), inStatus("b", completed, "b"), inStore("b", undone, "a")},
			want{ready: "Undone", record: `b undone, stable a, settles "b"`}},
		{"a pause repairs nothing, and keeps the record", given{backupRunsB, inStatus("b", withdrawn, "a"), paused},
			want{ready: "SyncPaused", record: `b withdrawn, stable a, settles "b"`}},
	})
}

func TestRulesOfAStoreThatLacksTheLastRollout(t *testing.T) {
	startedLater := func(o *decision.Observed) { o.Channel.Rollout.Started = epoch.Add(time.Minute) }
	recordSettlesA := func(o *decision.Observed) { o.Status.Rollout.Digest = "a" }
	checkRules(t, []rule{
		{"keys that became stable are stable again, without steps", given{bBecameStable, caughtUp},
			want{action: decision.StartNow, ready: "Progressing", says: "making the keys stable again"}},
		{"also in a deleted channel", given{keys("b"), inStatus("b", completed, "b"), noRollout},
			want{action: decision.StartNow, ready: "Progressing"}},
		{"unless the backup has them as stable", given{restored, inStatus("b", completed, "a"), recordSettlesA}, synced},
		{"the record stays until a ConfigSet writes them again", given{bBecameStable, caughtUp, keys("a")},
			want{
				ready:  "Synced",
				says:   "The store lacks release b, which was stable",
				record: `b completed, stable b, settles "b"`,
			}},
		{"withdrawn keys don't start again", given{restored, keys("b"), inStatus("b", withdrawn, "a")},
			want{ready: "Withdrawn", record: `b withdrawn, stable a, settles "b"`}},
		{"nor do undone keys", given{restored, keys("b"), inStatus("b", undone, "a")}, want{ready: "Undone"}},
		{"nor overridden keys", given{restored, inStatus("x", running, "a"), overrode, noRollout, caughtUp},
			want{ready: "Overridden"}},
		{"keys that were rolling out start again", given{restored, keys("b"), inStatus("b", running, "a")}, starts},
		{"newer keys start", given{restored, keys("c"), inStatus("b", withdrawn, "a")}, starts},
		{"without the status, the keys go through the steps", given{restored, keys("b"), noRecord},
			want{action: decision.Start, ready: "Progressing", events: "RolloutCompleted"}},
		{"a new cluster's rollout is newer, though its revision is lower", given{bBecameStable, keys("a"), startedLater},
			want{ready: "Synced", events: "RolloutCompleted", record: `a completed, stable a, settles "a"`}},
		{"a later undo moves the recorded stable release",
			given{restored, caughtUp, keys("c"), inStatus("c", withdrawn, "b"), inStore("b", undone, "a")},
			want{ready: "Withdrawn", record: `c withdrawn, stable a, settles "c"`}},

		{"nothing starts without the lost approvers", given{restored, keys("b"), inStatus("b", running, "a"), hadApprovers},
			want{ready: "ApproversLost", says: "conclave channel set pay live --approvers"}},
		{"not even keys that were stable", given{bBecameStable, caughtUp, hadApprovers}, want{ready: "ApproversLost"}},
		{"with approvers it starts", given{restored, keys("b"), inStatus("b", running, "a"), hadApprovers, withApprovers},
			starts},
	})
}

func TestRulesOfHolds(t *testing.T) {
	stillHeld := func(says string) want { return want{ready: "StableLost", says: says} }
	held := all(cRanOnB, channelHeld, remembers("a b"))
	ends := want{action: decision.StartNow, ready: "Progressing"}
	checkRules(t, []rule{
		{"a lost stable release holds the channel", given{cRanOnB}, holds},
		{"also if the keys are that release", given{bBecameStable}, holds},
		{"also in a pause", given{cRanOnB, paused}, holds},
		{"a pause holds what it may not repair", given{bBecameStable, inStore("b", running, "a"), paused}, holds},
		{"equal values under another name are no loss",
			given{restored, inStatus("b", completed, "b"), func(o *decision.Observed) { o.Status.Rollout.Digest = "a" }},
			synced},
		{"once readers have the older release, a hold is too late", given{cRanOnB, caughtUp}, starts},
		{"and Ready names the loss", given{restored, caughtUp, keys("c"), inStatus("c", withdrawn, "b")},
			want{ready: "Withdrawn", says: "readers may have older values."}},

		{"a hold names the two ways on", given{cRanOnB, channelHeld},
			stillHeld("conclave rollout start pay live --now ; for the backup's values, add: --release a")},
		{"and warns of keys that weren't stable", given{cRanOnB, channelHeld},
			stillHeld("The keys were not stable before the restore (release c: running)")},
		{"the lost release's keys end it", given{bBecameStable, channelHeld}, want{
			action: decision.StartNow, ready: "Progressing",
		}},
		{"it waits for changing keys to become those",
			given{bBecameStable, channelHeld, keys("a"), changedAgo(4 * time.Second)},
			want{ready: "Progressing", says: "while the keys catch up", wait: 6 * time.Second}},
		{"other keys don't end it", given{bBecameStable, channelHeld, keys("c")},
			stillHeld("The channel is held, because of a restore.")},
		{"nor does a paused resource", given{bBecameStable, channelHeld, paused}, stillHeld("")},
		{"nor one whose approvers are lost", given{bBecameStable, channelHeld, hadApprovers},
			stillHeld("The restore also removed the channel's approvers")},
		{"a hold suggests a revert", given{held}, stillHeld("A revert to the last stable keys ends the hold.")},
		{"a revert ends it", given{held, keys("b")}, ends},
		{"once the keys are quiet", given{held, keys("b"), changedAgo(4 * time.Second)},
			want{ready: "Progressing", wait: 6 * time.Second}},
		{"but not with a sensitive key", given{held, keys("b"), func(o *decision.Observed) { o.Keys.HasSensitive = true }},
			stillHeld("wait. To give all readers the keys")},
		{"the backup's keys are no revert", given{held, remembers("a"), keys("a")}, stillHeld("")},
		{"unless a ConfigSet wrote them",
			given{held, remembers("a"), keys("a"), func(o *decision.Observed) { o.Keys.FromConfigSets = true }}, ends},
		{"a start that awaits approval is recorded",
			given{bBecameStable, channelHeld, inStore("c", running, "a"), withApprovers, unapproved},
			want{ready: "StableLost", says: "Release c waits for approval", record: `c running, stable a, settles "", guarded`}},
	})
}
