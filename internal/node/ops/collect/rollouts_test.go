package collect

import (
	"fmt"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

func TestMostImportantKeepsProduction(t *testing.T) {
	condition := func(namespace, name string, start uint64) channelCondition {
		channel := &config.Channel{Rollout: config.Rollout{Start: start}}
		return channelCondition{namespace: namespace, channel: channel, name: name}
	}
	const previews = 2 * maxConditions
	for name, c := range map[string]struct {
		preview func(i uint64) channelCondition
		prod    channelCondition
	}{
		"an old held channel after previews in many namespaces": {
			func(i uint64) channelCondition { return condition(fmt.Sprint("pr-", i), "withdrawn", 2+i) },
			condition("shop", "held", 1),
		},
		"an old rollout after another team's previews": {
			func(i uint64) channelCondition { return condition("previews", "withdrawn", 2+i) },
			condition("shop", "overdue", 1),
		},
		"a new rollout after its team's abandoned previews": {
			func(i uint64) channelCondition { return condition("shop", "overdue", i) },
			condition("shop", "overdue", previews),
		},
	} {
		var all []channelCondition
		for i := range uint64(previews) {
			all = append(all, c.preview(i))
		}
		kept := mostImportant(append(all, c.prod))
		hasProd := slices.ContainsFunc(kept, func(k channelCondition) bool { return k.channel == c.prod.channel })
		if len(kept) != maxConditions || !hasProd {
			t.Errorf("%s: got %d series, with it: %t; want %d with it", name, len(kept), hasProd, maxConditions)
		}
	}
}
