package config_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

func wholeTimeline(
	t *testing.T, v *config.View, namespace string, o config.TimelineOptions,
) (all []config.RevisionSummary, pages int) {
	t.Helper()
	for pages = 1; ; pages++ {
		page, err := v.Timeline(namespace, o)
		if err != nil || len(page.Revisions) > o.Limit || (o.Before != 0 && page.Next >= o.Before) {
			t.Fatalf("%+v: %d revisions, next %d, %v", o, len(page.Revisions), page.Next, err)
		}
		if all, o.Before = append(all, page.Revisions...), page.Next; page.Next == 0 {
			return all, pages
		}
	}
}

func (m *model) compareTimeline(t *testing.T, v *config.View) {
	t.Helper()
	var want []config.RevisionSummary
	for number := v.Revision; number > v.Oldest(); number-- {
		r := m.past[number]
		summary := config.RevisionSummary{Number: number, TimeMillis: r.time, Author: r.author, Reason: r.reason}
		for _, path := range r.changed {
			if _, live := r.keys[path]; strings.HasPrefix(path, "n1/k2/") {
				summary.Changes = append(summary.Changes, config.ChangedKey{Key: path[3:], Deleted: !live})
			}
		}
		if summary.Changed = len(summary.Changes); summary.Changed > 0 {
			want = append(want, summary)
		}
	}
	if got, _ := wholeTimeline(t, v, "n1",
		config.TimelineOptions{Prefix: "k2/", Limit: 7}); !reflect.DeepEqual(got, want) {
		t.Fatalf("the timeline is %+v, want %+v", got, want)
	}
}

func TestATimelinePageIsBounded(t *testing.T) {
	l := newLog(t)
	l.Apply(put("rare", "1"))
	txn := &config.Txn{Namespace: "pay"}
	for i := range 128 {
		txn.Then = append(txn.Then, putOp(fmt.Sprintf("%0128d", i), ""))
	}
	for range 520 {
		l.Apply(txn)
	}
	v := l.State.View()
	if all, pages := wholeTimeline(t, v, "pay", config.TimelineOptions{Prefix: "rare", Limit: 10}); len(all) != 1 ||
		pages != 2 {
		t.Errorf("a rare key: %+v on %d pages", all, pages)
	}
	all, pages := wholeTimeline(t, v, "pay", config.TimelineOptions{Limit: 200})
	if len(all) != 521 || pages != 7 || all[0].Changed != 128 || len(all[0].Changes) != 100 {
		t.Errorf("%d revisions on %d pages; the newest names %d of %d keys",
			len(all), pages, len(all[0].Changes), all[0].Changed)
	}
	for _, o := range []config.TimelineOptions{{Limit: -1}, {Limit: 201}, {Prefix: "//"}} {
		if _, err := v.Timeline("pay", o); !errors.Is(err, config.ErrInvalid) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

func TestRevisionAtTimeIncludesNothingLater(t *testing.T) {
	l := newLog(t)
	for _, millis := range []uint64{100, 100, 300, 200, 400} {
		l.Index++
		l.State.Apply(l.Index, config.Stamp{TimeMillis: millis}, config.Origin{}, encode(t, put("a", "1")))
	}
	l.State.Publish()
	for millis, want := range map[int64]uint64{-1: 0, 99: 0, 100: 2, 250: 2, 300: 4, 999: 5} {
		if got, err := l.State.View().RevisionIn("pay", time.UnixMilli(millis)); got != want || err != nil {
			t.Errorf("at %d: %d, %v, want %d", millis, got, err, want)
		}
	}
	l.Apply(&config.Recover{TimeMicros: 1})
	if _, err := l.State.View().RevisionIn("pay", time.UnixMilli(300)); !errors.Is(err, config.ErrPruned) {
		t.Errorf("without history: %v", err)
	}
}
