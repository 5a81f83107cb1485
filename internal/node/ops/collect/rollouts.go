package collect

import (
	"cmp"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/system/metric"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A channel serves its readers a stable release, which is a named, immutable copy of some keys. A rollout moves
// the readers to a candidate release in steps. It is withdrawn if they were moved back, and halted while only
// readers that fail on the stable release get the candidate. A held channel serves no release at all.

// maxConditions limits the series of conclave_channel_condition.
const maxConditions = 100

var (
	runningRolloutsSample = metric.Gauge("conclave_rollouts_running", "Channels whose rollout is running.")
	overdueRolloutsSample = metric.Gauge("conclave_rollouts_overdue",
		"Running rollouts that are older than all their steps may take.")
	withdrawnRolloutsSample = metric.Gauge("conclave_rollouts_withdrawn",
		"Channels whose last rollout was withdrawn in the past 15 minutes.")
	channelConditionSample = metric.Gauge("conclave_channel_condition",
		"1 for each channel that is withdrawn, overdue, halted or held; at most 100 series.",
		"store_namespace", "channel", "condition")
)

// Rollouts emits the rollout metrics for all channels of a view. Every member reports the same numbers,
// so a withdrawal stays visible across a change of leader.
func Rollouts(ch chan<- prometheus.Metric, view *config.View, now time.Time) {
	var running, overdue, withdrawn float64
	var conditions []channelCondition
	for namespace, c := range view.AllChannels {
		// addCondition records the condition if it is true. It returns 1 or 0, for the totals.
		addCondition := func(name string, isTrue bool) float64 {
			if isTrue {
				conditions = append(conditions, channelCondition{namespace: namespace, channel: c, name: name})
			}
			return metric.Bool(isTrue)
		}
		running += metric.Bool(c.Rollout.State == config.RolloutRunning)
		overdue += addCondition("overdue", rollout.Overdue(c, now))
		withdrawn += addCondition("withdrawn", rollout.RecentlyWithdrawn(c, now))
		addCondition("halted", c.Fleet.Halted != "")
		addCondition("held", c.Held != "")
	}
	for _, c := range mostImportant(conditions) {
		channelConditionSample.Emit(ch, 1, c.namespace, c.channel.Name, c.name)
	}
	runningRolloutsSample.Emit(ch, running)
	overdueRolloutsSample.Emit(ch, overdue)
	withdrawnRolloutsSample.Emit(ch, withdrawn)
}

// conditionsByUrgency lists the names of the conditions, the most urgent first.
var conditionsByUrgency = []string{"held", "halted", "withdrawn", "overdue"}

// channelCondition is one series of conclave_channel_condition.
type channelCondition struct {
	namespace string
	channel   *config.Channel
	name      string
	// turn is the number of newer rollouts in the namespace that have the same condition.
	turn int
}

// mostImportant returns up to maxConditions of the conditions, which it reorders. Held channels come first, because
// they serve no reader. The namespaces and the other conditions then take turns, so that one team's abandoned previews
// can't hide another's production. Within a turn, urgent conditions and new rollouts come first.
func mostImportant(conditions []channelCondition) []channelCondition {
	slices.SortStableFunc(conditions, func(a, b channelCondition) int {
		return cmp.Or(cmp.Compare(slices.Index(conditionsByUrgency, a.name), slices.Index(conditionsByUrgency, b.name)),
			cmp.Compare(b.channel.Rollout.Start, a.channel.Rollout.Start))
	})
	turns := map[[2]string]int{}
	for i := range conditions {
		c := &conditions[i]
		if c.name != "held" { // All held channels stay in the first turn.
			group := [2]string{c.namespace, c.name}
			c.turn = turns[group]
			turns[group]++
		}
	}
	slices.SortStableFunc(conditions, func(a, b channelCondition) int { return cmp.Compare(a.turn, b.turn) })
	return conditions[:min(len(conditions), maxConditions)]
}
