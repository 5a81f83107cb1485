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

func TestOperatorCostNeedsAllFigures(t *testing.T) {
	const out = "BenchmarkImportWave 1\t 40.50 member-MiB\t 900.0 member-ms\t 64.00 operator-MiB\t 2100 operator-ms\n"
	want := featureCost{client: usage{2100 * time.Millisecond, 64 << 20}, member: usage{900 * time.Millisecond, 81 << 19}}
	if got, err := parseOperatorCost(out); got != want || err != nil {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	if got, err := parseOperatorCost("PASS\n"); err == nil {
		t.Errorf("a skipped benchmark gives %v, want an error", got)
	}
}
