package config_test

import (
	"fmt"
	"reflect"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestReadersSeeWhatWasPublishedAndNothingElse(t *testing.T) {
	l := newLog(t)
	l.Apply(put("a", "1"))
	before := l.State.View()
	l.State.Apply(2, config.Stamp{}, config.Origin{}, encode(t, put("a", "2")))
	l.State.Apply(3, config.Stamp{}, config.Origin{}, encode(t, put("b", "2")))
	if now := l.State.View(); now != before {
		t.Error("an unpublished change is visible")
	}
	l.State.Publish()
	after := l.State.View()
	if string(after.Get("pay", "a").Value) != "2" || after.Get("pay", "b") == nil || after.Index != 3 {
		t.Error("a published change is not visible")
	}
	if string(before.Get("pay", "a").Value) != "1" || before.Get("pay", "b") != nil || before.Index != 1 {
		t.Error("an older view has changed")
	}
}

// checkPast compares the oldest revisions of a view with reads of their keys.
func checkPast(t *testing.T, v *config.View) {
	revisions, err := v.Revisions(v.Oldest())
	if err != nil {
		t.Error(err)
		return
	}
	number := v.Oldest()
	for r := range revisions {
		made := statetest.ChangesOf(r)[0].Entry
		e, err := v.GetAt("pay", made.Key, r.Number)
		if number++; err != nil || r.Number != number || (e == nil) != made.Deleted() ||
			(e != nil && !reflect.DeepEqual(e, made)) {
			t.Errorf("revision %d where %d belongs: %+v, %v", r.Number, number, e, err)
		}
		if number == v.Oldest()+10 {
			return
		}
	}
}

// This test is for the race detector. It checks in every view that a and b were written together, as each batch
// does.
func TestConcurrentReadersSeeCompleteRevisions(t *testing.T) {
	// History is pruned while the readers run.
	l := statetest.Limits{Quota: 1 << 20, AgeMillis: 0, Revisions: 50, Bytes: 1 << 20}.NewLog(t)
	stop := make(chan struct{})
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for last := uint64(0); ; {
				select {
				case <-stop:
					return
				default:
				}
				v := l.State.View()
				a, b := v.Get("pay", "a"), v.Get("pay", "b")
				if (a == nil) != (b == nil) || (a != nil && string(a.Value) != string(b.Value)) || v.Index < last {
					t.Errorf("index %d after %d: a %v, b %v", v.Index, last, a, b)
					return
				}
				last = v.Index
				checkPast(t, v)
			}
		})
	}
	for i := range tier.ShortSize(300, 2000) {
		value := fmt.Sprint(i)
		l.Apply(put("a", value), put("b", value), put(fmt.Sprintf("k%d", i%100), value))
		l.Idle(1, config.Stamp{ElapsedMillis: 1})
		if i%100 == 99 {
			l.Apply(del("a"), del("b"))
		}
	}
	close(stop)
	readers.Wait()
}
