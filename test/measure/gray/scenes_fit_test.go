//go:build linux

package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestFitQuotasGivesAllSystemsTheSameFactor(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		cost      time.Duration
		cpu, want float64
		wantError string
	}{
		{cost: referenceCost, cpu: 1, want: 1},
		{cost: 2 * referenceCost, cpu: 1, want: 2},
		{cost: referenceCost * 2 / 3, cpu: 1, want: 0.67},
		{cost: referenceCost / 3, cpu: 1, want: minMachineFactor},
		{cost: referenceCost, cpu: 0.25, want: 0.25},
		{cost: referenceCost / 3, cpu: 0.4, wantError: "raise -cpu"},
		{cost: 0, cpu: 1, want: minMachineFactor}, // A quota of 0 would mean no quota.
	} {
		o := options{
			programs:  map[string]string{conclaveName: self, baselineName: self, etcdName: self},
			systems:   []string{conclaveName, baselineName, etcdName},
			arguments: []string{allScenes},
			variant:   variant{Members: usualMembers, CPUFactor: test.cpu},
			runs:      2,
		}
		trials, err := planScenes(o)
		if err != nil {
			t.Fatal(err)
		}
		err = fitQuotas(trials, test.cost)
		if err != nil || test.wantError != "" {
			if test.wantError == "" || !strings.Contains(fmt.Sprint(err), test.wantError) {
				t.Errorf("%+v: fitQuotas() = %v", test, err)
			}
			continue
		}
		for _, fitted := range trials {
			if got := fitted.Scene.quotaFactor(); got != test.want {
				t.Errorf("%+v: %s has the factor %v", test, fitted.title(), got)
			}
		}
	}
}

func TestMeasureConnectionCost(t *testing.T) {
	tier.Long(t)
	before := processCPUTime()
	cost, err := measureConnectionCost(t.Context())
	// More than half of the batches cost at least the median.
	most := (processCPUTime() - before) / (costBatches / 2 * connectionsPerBatch)
	if err != nil || cost <= 0 || cost > most {
		t.Errorf("measureConnectionCost() = %v, %v; want above 0 and at most %v", cost, err, most)
	}
}
