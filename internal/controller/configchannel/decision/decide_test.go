package decision

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// storeState is what a backup holds. A release has the name of its content.
type storeState struct {
	channel           store.Channel
	rollout           store.Rollout
	keys              string
	revision, written uint64
}

// world is a store, a resource and git, with one content under the prefix.
type world struct {
	storeState
	o      Observed
	git    string
	backup storeState
	// starts lists the operator's starts. One without steps ends in "!".
	starts []string
	last   Next
	// events lists the reasons of all warnings.
	events []string
}

func newWorld() *world {
	w := &world{
		o: Observed{ClusterID: "1", Quiet: 10 * time.Second, Now: time.Unix(1e9, 0), HasPrometheus: true},
	}
	w.o.Resource = &v1.ConfigChannel{
		ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "live"},
		Spec:       v1.ConfigChannelSpec{Prefix: "app/"},
	}
	return w
}

func (w *world) start(release, by string, now bool) {
	if w.channel.Held != "" && !now {
		panic("a held channel refuses a start with steps")
	}
	w.revision, w.o.Now = w.revision+1, w.o.Now.Add(time.Millisecond)
	w.rollout = store.Rollout{
		ID:              w.revision,
		State:           store.RolloutRunning,
		Release:         release,
		ReleaseRevision: 1,
		By:              by,
		Started:         w.o.Now,
	}
	w.rollout.Now, w.rollout.AwaitsApproval = now, len(w.channel.Policy.Approvers) > 0 && w.channel.Stable != release
	if now || w.channel.Stable == "" || w.channel.Stable == release {
		w.do("complete")
	}
}

// do applies events. A word that is no event is a commit of that content.
func (w *world) do(events string) {
	for event := range strings.FieldsSeq(events) {
		switch running := w.rollout.State == store.RolloutRunning; {
		case event == "pass":
			w.reconcile()
		case event == "wait":
			w.o.Now = w.o.Now.Add(w.o.Quiet)
			w.reconcile()
		case event == "guard":
			w.channel.Policy.Approvers = []string{"team:pay"}
		case event == "approve":
			if w.rollout.AwaitsApproval = false; w.rollout.Now {
				w.do("complete")
			}
		case event == "complete" && running && !w.rollout.AwaitsApproval && (w.channel.Held == "" || w.rollout.Now):
			if w.rollout.State, w.channel.Held = store.RolloutCompleted, ""; w.channel.Stable != w.rollout.Release {
				w.channel.Previous, w.channel.Stable = w.channel.Stable, w.rollout.Release
			}
		case event == "withdraw" && running:
			w.rollout.State, w.rollout.AwaitsApproval = store.RolloutWithdrawn, false
		case event == "undo" && !running && w.channel.Held == "" && w.channel.Previous != "":
			w.rollout.State, w.channel.Stable, w.channel.Previous = store.RolloutUndone, w.channel.Previous, ""
		case event == "complete" || event == "withdraw" || event == "undo":
		case event == "restart":
			w.o.Keys.Changed = w.o.Now
		case event == "recreate":
			w.o.Status = v1.ConfigChannelStatus{}
		case event == "backup":
			w.backup = w.storeState
		case event == "restore": // The operator may run before the ConfigSet catches up.
			w.storeState, w.o.ClusterID, w.o.Keys.Changed = w.backup, w.o.ClusterID+"1", w.o.Now
			w.reconcile()
			w.write(w.git)
		case event == "prune":
			w.rollout.ReleaseRevision = 0
		case event == "pause":
			w.o.Resource.Spec.ReconcilePolicy = v1.ReconcilePaused
		case event == "patient":
			w.o.Resource.Spec.WhileRunning = v1.WhileRunningWait
		case event == "halt":
			w.rollout.Halted = "reader old rejected the candidate"
		case event == "failing":
			w.o.Readers = store.ReaderPage{
				Complete: true,
				Documents: []store.DocumentReaders{
					{Name: "app/ + worker/", Readers: 2, Failing: 2},
					{Name: "app/", Readers: 2, Working: 1, Failing: 1},
				},
			}
		case event == "working":
			w.o.Readers = store.ReaderPage{
				Complete: true,
				Counts:   map[store.ReaderState]int{store.ReaderAccepted: 3, store.ReaderLeaving: 1},
				Readers:  []store.Reader{{Name: "pod", State: store.ReaderAccepted}},
			}
		case event == "election":
			w.o.Readers = store.ReaderPage{}
		case event == "empty":
			w.write("")
		case strings.HasPrefix(event, "manual="):
			w.start(event[len("manual="):], "admin", true)
		default:
			w.git = event
			w.write(event)
		}
	}
}

func (w *world) write(keys string) {
	if w.keys != keys {
		w.revision++
		w.keys, w.written, w.o.Keys.Changed = keys, w.revision, w.o.Now
	}
}

func (w *world) observe() *Observed {
	o := &w.o
	o.Keys = Keys{
		Revision: w.revision,
		Newest:   w.written,
		Count:    len(w.keys),
		Digest:   "sum-" + w.keys,
		Changed:  o.Keys.Changed,
	}
	o.MatchesStable = w.channel.Stable == w.keys && w.keys != ""
	o.Channel, o.MatchesLastRollout = nil, w.rollout.ReleaseRevision != 0 && w.rollout.Release == w.keys
	if w.channel.Name != "" {
		if o.Channel = new(w.channel); w.rollout.ID != 0 {
			o.Channel.Rollout = new(w.rollout)
		}
	}
	return o
}

func (w *world) reconcile() {
	for range MaxActions + 1 {
		w.last = Decide(w.observe())
		for _, warning := range w.last.Warnings {
			w.events = append(w.events, warning.Reason)
		}
		switch w.o.Status = w.last.Status; w.last.Action {
		case None:
			w.o.Status.Conditions = []metav1.Condition{
				{Type: v1.ConditionReady, Reason: w.last.Ready.Reason, Message: w.last.Ready.Message},
			}
			return
		case SetPolicy:
			w.channel.Name, w.channel.Policy, w.o.Status.ClusterID = "live", w.last.Policy, w.o.ClusterID
		case Start:
			w.starts = append(w.starts, w.keys)
			w.start(w.keys, "configchannel:pay/live", false)
		case StartNow:
			w.starts = append(w.starts, w.keys+"!")
			w.start(w.keys, "configchannel:pay/live", true)
		case Promote:
			w.do("complete")
		case Hold:
			w.do("withdraw")
			w.channel.Held = w.last.Reason
		case Withdraw, FailCheck:
			w.rollout.Reason = w.last.Reason
			w.do("withdraw")
		case Undo:
			w.do("undo")
		}
	}
	panic("the decision keeps acting")
}

// runScenarios runs each scenario after "a wait", which makes release a stable, and ends it with two waits.
func runScenarios(t *testing.T, scenarios map[string]string) {
	t.Helper()
	for scenario, want := range scenarios {
		w := newWorld()
		w.do("a wait " + scenario + " wait wait")
		if got := fmt.Sprintf("%s, stable %s, starts %v", w.last.Ready.Reason, w.channel.Stable, w.starts); got != want {
			t.Errorf("%q:\n got %s (%s)\nwant %s", scenario, got, w.last.Ready.Message, want)
		}
	}
}

func TestDecide(t *testing.T) {
	runScenarios(t, map[string]string{
		"":                                      "Synced, stable a, starts [a]",
		"b pass c pass":                         "Progressing, stable a, starts [a c]",
		"b pass a":                              "Synced, stable a, starts [a]",
		"b wait c":                              "Progressing, stable a, starts [a b c]",
		"b wait complete":                       "Synced, stable b, starts [a b]",
		"empty":                                 "NoKeys, stable a, starts [a]",
		"pause b":                               "SyncPaused, stable a, starts [a]",
		"b wait withdraw":                       "Withdrawn, stable a, starts [a b]",
		"b wait withdraw restart":               "Withdrawn, stable a, starts [a b]",
		"b wait withdraw recreate":              "Withdrawn, stable a, starts [a b]",
		"b wait withdraw prune recreate":        "Withdrawn, stable a, starts [a b]",
		"b wait withdraw prune c":               "Progressing, stable a, starts [a b c]",
		"b wait withdraw c pass b":              "Withdrawn, stable a, starts [a b]",
		"b wait withdraw a":                     "Synced, stable a, starts [a b a]",
		"b wait withdraw a wait b":              "Progressing, stable a, starts [a b a b]",
		"b wait withdraw pass manual=b":         "Synced, stable b, starts [a b]",
		"b wait complete undo recreate":         "Undone, stable a, starts [a b]",
		"manual=x":                              "Overridden, stable x, starts [a]",
		"manual=x recreate":                     "Overridden, stable x, starts [a]",
		"manual=x pass b pass a":                "Overridden, stable x, starts [a]",
		"manual=x b":                            "Progressing, stable x, starts [a b]",
		"backup restore":                        "Synced, stable a, starts [a]",
		"backup b wait restore":                 "Progressing, stable a, starts [a b b]",
		"b wait complete pass restore":          "Synced, stable b, starts [a b b!]",
		"backup b wait complete pass restore":   "Synced, stable b, starts [a b b!]",
		"b wait backup complete pass restore":   "Synced, stable b, starts [a b]",
		"backup b wait withdraw pass restore":   "Withdrawn, stable a, starts [a b]",
		"b wait backup withdraw pass restore":   "Withdrawn, stable a, starts [a b]",
		"backup b wait withdraw pass restore c": "Progressing, stable a, starts [a b c]",
		"b wait backup withdraw c wait withdraw pass restore":      "Withdrawn, stable a, starts [a b c]",
		"backup b wait complete undo pass restore":                 "Undone, stable a, starts [a b]",
		"b wait backup complete undo pass restore":                 "Withdrawn, stable a, starts [a b]",
		"b wait complete backup undo pass restore":                 "Undone, stable a, starts [a b]",
		"b wait complete backup c wait withdraw undo pass restore": "Undone, stable a, starts [a b c]",
	})
}

func TestARestoreThatLacksTheStableRelease(t *testing.T) {
	runScenarios(t, map[string]string{
		"backup b wait complete c wait restore":                          "StableLost, stable a, starts [a b c]",
		"backup b wait complete c wait withdraw pass restore":            "StableLost, stable a, starts [a b c]",
		"backup b wait complete c wait withdraw pass restore d":          "StableLost, stable a, starts [a b c]",
		"backup b wait complete pass c restore":                          "StableLost, stable a, starts [a b]",
		"backup b wait complete c wait pause restore":                    "StableLost, stable a, starts [a b c]",
		"backup b wait complete c wait restore wait recreate":            "StableLost, stable a, starts [a b c]",
		"backup b wait complete c wait restore wait manual=c":            "Synced, stable c, starts [a b c]",
		"backup b wait complete c wait restore wait manual=a":            "Overridden, stable a, starts [a b c]",
		"backup manual=x pass restore":                                   "StableLost, stable a, starts [a]",
		"b wait restore":                                                 "StableLost, stable , starts [a b]",
		"b wait withdraw pass restore c":                                 "StableLost, stable , starts [a b]",
		"b wait backup complete c wait restore":                          "Progressing, stable b, starts [a b c c]",
		"b wait complete backup undo c wait restore":                     "Progressing, stable a, starts [a b c c]",
		"guard backup b wait approve complete pass restore":              "StableLost, stable a, starts [a b b!]",
		"guard backup b wait approve complete pass restore wait approve": "Synced, stable b, starts [a b b!]",
		"guard b wait backup approve complete pass restore wait approve": "Synced, stable b, starts [a b b!]",
		"backup guard b wait approve complete pass restore":              "StableLost, stable a, starts [a b]",
	})
}

func TestWaitingReadersAndApprovers(t *testing.T) {
	runScenarios(t, map[string]string{
		"patient b wait c":                      "Progressing, stable a, starts [a b]",
		"patient b wait c wait d wait complete": "Progressing, stable b, starts [a b d]",
		"patient b wait c wait withdraw":        "Progressing, stable a, starts [a b c]",
		"patient b wait c wait b wait complete": "Synced, stable b, starts [a b]",
		"patient b wait a":                      "Synced, stable a, starts [a b a]",
		"patient b wait halt c":                 "Progressing, stable a, starts [a b c]",
		"patient b wait failing c":              "Progressing, stable a, starts [a b c]",

		"b wait halt":                        "Halted, stable a, starts [a b]",
		"failing":                            "ReadersFailing, stable a, starts [a]",
		"failing pass election":              "ReadersFailing, stable a, starts [a]",
		"failing pass election pass working": "Synced, stable a, starts [a]",

		"guard b wait":                              "AwaitingApproval, stable a, starts [a b]",
		"guard b wait c":                            "AwaitingApproval, stable a, starts [a b c]",
		"guard b wait approve":                      "Progressing, stable a, starts [a b]",
		"guard b wait withdraw":                     "Withdrawn, stable a, starts [a b]",
		"backup guard b wait restore":               "ApproversLost, stable a, starts [a b]",
		"backup guard b wait restore wait guard":    "AwaitingApproval, stable a, starts [a b b]",
		"backup guard b wait restore wait manual=b": "Synced, stable b, starts [a b]",
	})
}

// TestRefusedKeysNeverReturn loses the store or the status at random, with a reconcile between two losses.
func TestRefusedKeysNeverReturn(t *testing.T) {
	events := strings.Fields("commit commit wait wait wait complete complete withdraw undo restart recreate backup backup restore")
	for seed := range tier.ShortSize[uint64](1000, 5000) {
		random, w, scenario := rand.New(rand.NewPCG(seed, 0)), newWorld(), []string{}
		w.do("first wait")
		// A status that knows more than the store is the only record.
		refused := ""
		for step := range 30 {
			event := events[random.IntN(len(events))]
			if event == "commit" {
				event = fmt.Sprint("v", step)
			} else if event == "recreate" && w.observe().storeLacksRollout() {
				continue
			}
			before, served, wasHeld := len(w.starts), w.channel.Stable, w.channel.Held != ""
			scenario = append(scenario, event)
			w.do(event + " pass")
			if event == "restore" && !wasHeld && w.channel.Held == "" && w.channel.Stable != served {
				t.Fatalf("%v: readers of %s get %+v", scenario, served, w.storeState)
			}
			if w.channel.Held != "" {
				continue // Readers get nothing.
			}
			if refused == w.git && ((len(w.starts) > before && strings.TrimSuffix(w.starts[len(w.starts)-1], "!") == refused) ||
				(w.rollout.Release == refused && w.rollout.State == store.RolloutRunning) || w.channel.Stable == refused) {
				t.Fatalf("%v: %s is back: %+v", scenario, refused, w.storeState)
			}
			if w.last.Ready.Reason == v1.ReasonSynced && w.channel.Stable != w.keys {
				t.Fatalf("%v: Synced with %+v", scenario, w.storeState)
			}
			if w.rollout.Release == w.git &&
				(w.rollout.State == store.RolloutWithdrawn || w.rollout.State == store.RolloutUndone) {
				refused = w.git
			}
		}
	}
}

func TestAChannelIsHeldUntilTheStableKeysAreBack(t *testing.T) {
	w := newWorld()
	w.do("a wait backup b wait complete pass")
	w.storeState, w.o.ClusterID = w.backup, "2"
	if w.do("pass"); w.channel.Held == "" {
		t.Errorf("readers get the stable release %s", w.channel.Stable)
	}
	if w.do("b pass"); w.o.Status.CaughtUpClusterID != "2" || w.channel.Stable != "b" || w.channel.Held != "" {
		t.Errorf("channel %+v, and status %+v", w.channel, w.o.Status)
	}
}

func TestOneResourceOwnsAChannel(t *testing.T) {
	for _, c := range []struct{ namespace, ownsIn, story, want string }{
		{"shop", "1", "recreate", v1.ReasonChannelTaken},
		{"shop", "", "recreate", v1.ReasonSynced},
		{"shop", "1", "", v1.ReasonSynced},
		{"ads", "1", "", v1.ReasonChannelTaken},
	} {
		w := newWorld()
		w.do("a wait")
		w.o.Others = []v1.ConfigChannel{{
			ObjectMeta: metav1.ObjectMeta{Namespace: c.namespace, Name: "live"},
			Spec:       v1.ConfigChannelSpec{Namespace: "pay"}, Status: v1.ConfigChannelStatus{ClusterID: c.ownsIn},
		}}
		if w.do(c.story + " pass"); w.last.Ready.Reason != c.want {
			t.Errorf("%+v: got %+v", c, w.last.Ready)
		}
	}
}

func TestMessagesAndWarnings(t *testing.T) {
	for _, c := range []struct{ story, says, warnings string }{
		{"backup b wait complete c wait withdraw pass restore",
			"lacks release b, which was stable. Readers keep what they run, and new pods without a fallback wait. A revert to the last stable keys ends the hold. " +
				"The keys were not stable before the restore (release c: withdrawn), so check them first. " +
				"To give all readers the keys, run: conclave rollout start pay live --now ; for the backup's values, add: --release a", ""},
		{"backup b wait complete pass restore", "The channel serves release b, which has the keys.", ""},
		{"b wait c wait d wait", "Release d is at step", ""},
		{"b wait c wait d wait e wait", "replaced 3 rollouts in a row before they could end. To let each rollout end, set spec.whileRunning to Wait.",
			"RolloutsReplaced"},
		{"b wait c wait d wait complete pass e wait f wait", "Release f is at step", ""},
		{"patient b wait c", "The keys have changed since, and wait for its end.", ""},
		{"patient b wait c wait withdraw", "Release c is at step", "Withdrawn"},
		{"failing", `no reader of ["app/ + worker/"] works with it`, ""},
		{"b wait withdraw failing", `No reader of ["app/ + worker/"] works with the stable release. Release b was withdrawn`, ""},
	} {
		w := newWorld()
		if w.do("a wait " + c.story + " wait wait"); !strings.Contains(w.last.Ready.Message, c.says) ||
			strings.Join(w.events, " ") != c.warnings {
			t.Errorf("%q: got %q and the warnings %q, want %q and %q",
				c.story, w.last.Ready.Message, w.events, c.says, c.warnings)
		}
	}
}

func TestColumnsAndAnEditOfTheSteps(t *testing.T) {
	w := newWorld()
	w.o.Resource.Spec.Steps = []string{"1", "100%"}
	w.do("a wait working b wait")
	w.rollout.Step, w.rollout.Steps, w.o.Resource.Spec.Steps = 2, "1,100%", []string{"1"}
	w.do("pass")
	if s := w.o.Status; s.Step != "2/2" || s.Stable != "a" || *s.Readers != 3 ||
		!slices.Equal(w.channel.Policy.Steps, []string{"1"}) {
		t.Errorf("the status is %+v with the steps %q", s, w.channel.Policy.Steps)
	}
	w.do("complete election pass")
	if s := w.o.Status; s.Step != "" || s.Stable != "b" || s.Readers != nil || len(w.channel.Policy.Steps) != 1 {
		t.Errorf("afterwards, the status is %+v with the steps %q", s, w.channel.Policy.Steps)
	}
}
