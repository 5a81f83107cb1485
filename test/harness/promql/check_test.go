package promql

import (
	"fmt"
	"testing"
)

func TestCheckFindsEachKindOfMistake(t *testing.T) {
	exported := parseScrape("# HELP gone A comment.\nsent{peer=\"a\"} 1\nready 1\n")
	for q, want := range map[query]string{
		{`sum by (pod, peer) (rate(sent{job="$job", peer="a"}[5m])) > 0.5`, "{{peer}}"}: "<nil>",
		{`ready / max(gone)`, ""}:           "gone is not exported",
		{`sent{peer=~"a|b"}`, ""}:           `sent has no series with peer="b"`,
		{`sent{route="kv"}`, ""}:            "sent has no label route",
		{`sum by (peer) (ready)`, ""}:       "ready has no label peer",
		{`ready`, "{{ $labels.peer }}"}:     "ready has no label peer",
		{`sum by (peer) (sent)`, "{{pod}}"}: "the aggregation drops label pod",
		{`time()`, ""}:                      "found no metric",

		{`sent > ignoring (peer) group_left () ready`, "{{peer}}"}: "<nil>",
		{`ready > ignoring (peer) group_left () sent`, ""}:         "ready has no label peer",
	} {
		if got := fmt.Sprint(exported.check(q)); got != want {
			t.Errorf("%v: got %s, want %s", q, got, want)
		}
	}
}
