package main

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestOnlyAFeatureThatGrowsFasterThanItsInputFails(t *testing.T) {
	costs := func(milliseconds ...time.Duration) (all []featureCost) {
		for _, cpu := range milliseconds {
			all = append(all, featureCost{member: usage{cpu: cpu * time.Millisecond, peak: 1 << 20}})
		}
		return all
	}
	var table strings.Builder
	all := []feature{{via: "a", title: "linear"}, {via: "a", title: "square"}, {via: "a", title: "noise"}}
	err := writeFeatureCosts(&table, all, costs(100, 100, 1), costs(1100, 9000, 50))
	if want := "a, square: 10 times the input takes 90 times the CPU"; fmt.Sprint(err) != want {
		t.Errorf("got the error %v, want %s", err, want)
	}
	want := "| a | linear | 0, 0 | 0, 0 | 100, 1100 | 1, 1 | 11.0× | 1.0× |"
	if !strings.Contains(table.String(), want) {
		t.Errorf("the table lacks %s:\n%s", want, &table)
	}
}
