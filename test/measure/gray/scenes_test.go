//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// Of the scenes with quotas, busy depends least on the machine's speed: its importers use up whatever CPU the quota
// gives. The test isn't parallel, so that it has the machine to itself.
func TestSceneBusy(t *testing.T) {
	tier.Long(t)
	requireNamespaces(t)
	cgroup, err := newCPUCgroup(cpuHierarchy(), fmt.Sprint("gray", os.Getpid()))
	if err != nil {
		tier.Missing(t, "needs the cpu controller of cgroup v1 or v2: %v", err)
	}
	if err := cgroup.remove(); err != nil {
		t.Fatal(err)
	}
	o := options{
		programs: map[string]string{conclaveName: harness.Program(t, "node")},
		variant:  plainVariant,
		operator: true,
	}
	busy, _ := findScene("busy")
	cost, err := measureConnectionCost(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// The fit is approximate, so it may leave the members enough CPU to stay current.
	for _, o.variant.CPUFactor = range []float64{1, 0.5, minCPUFactor} {
		planned, err := o.sceneTrial(busy, conclaveName)
		if err != nil {
			t.Fatal(err)
		}
		if err := fitQuotas([]trial{planned}, cost); err != nil {
			t.Fatal(err)
		}
		planned.Dir, err = makeNumberedDir(t.ArtifactDir())
		if err != nil {
			t.Fatal(err)
		}
		r, err := runTrial(t.Context(), planned)
		if err != nil {
			t.Fatal(err)
		}
		t.Log(r.details())
		if r.isTooMild() {
			continue
		}
		if err := r.check(); err != nil {
			t.Error(err)
		}
		return
	}
	t.Error("no member turned stale even at the lowest quota, so the scene proves nothing")
}

func sceneResult(system, name string, v variant, measured counts) *result {
	setup := &sceneSetup{Name: name, variant: v, MachineFactor: 1.25}
	return &result{trial: trial{System: system, Scene: setup}, Counts: measured}
}

func TestSceneVerdict(t *testing.T) {
	for _, test := range []struct {
		system, scene string
		counts        counts
		want          string
		failsRun      bool
	}{
		{conclaveName, "busy", counts{staleCount: 1, endedCount: 300, failedGetsCount: 30, recoverySeconds: 10},
			"PASS", false},
		{conclaveName, "busy", counts{staleCount: 1, endedCount: 301, failedGetsCount: 31, recoverySeconds: 11},
			"FAIL: ended > 300, recovery-s > 10, failed-gets > 30", true},
		{conclaveName, "busy", counts{staleCount: 1, endedCount + atBaseline: 1000}, "PASS", false},
		{conclaveName, "busy", counts{staleCount: 1, exitsCount: 1}, "FAIL: exits > 0", true},
		{conclaveName, "busy", counts{}, "TOO MILD", true},
		{conclaveName, "busy", counts{failedGetsCount: 31}, "FAIL", true},
		{etcdName, "busy", counts{}, "PASS", false},
		{baselineName, "busy", counts{recoverySeconds: never}, "FAIL: recovery-s > 10", false},
		{conclaveName, "cut-busy", counts{movedSeconds: 40, endedCount: 300, failedGetsCount: 45, failedPutsCount: 9},
			"PASS", false},
		{conclaveName, "cut-busy",
			counts{movedSeconds: 41, notMovedCount: 1, endedCount: 301, failedGetsCount: 46, failedPutsCount: 10},
			"FAIL: moved-s > 40, not-moved > 0, ended > 300, failed-gets > 45, failed-puts > 9", true},
		{conclaveName, "return", counts{allPollingSeconds: 45, dialsPerReaderMean: 10}, "PASS", false},
		{conclaveName, "return", counts{unservedCount: 1, allPollingSeconds: 46, dialsPerReaderMean: 11},
			"FAIL: unserved > 0, all-polling-s > 45, dials-per-reader > 10", true},
	} {
		r := sceneResult(test.system, test.scene, plainVariant, test.counts)
		if got := r.verdict(); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s with %v: verdict() = %q, want %q", r.title(), test.counts, got, test.want)
		}
		if err := r.check(); (err != nil) != test.failsRun {
			t.Errorf("%s with %v: check() = %v, want an error: %t", r.title(), test.counts, err, test.failsRun)
		}
	}
}

func TestPlanScenes(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		arguments string
		change    func(*variant)
		want      string
	}{
		{"scenes", func(*variant) {}, "conclave busy, etcd busy, conclave cut-busy, etcd cut-busy, conclave return, " +
			"conclave narrow-link, etcd narrow-link, conclave narrow-disk, etcd narrow-disk"},
		{"scenes", func(v *variant) { v.Mixed = mixedCut }, "conclave cut-busy mixed=cut"},
		{"busy return", func(v *variant) { v.Members = 5 }, "conclave busy members=5, etcd busy members=5"},
		{"busy", func(v *variant) { v.LongPolls = true }, "conclave busy long-polls"},
		{"return", func(v *variant) { v.CPUFactor = 0.5 }, "conclave return cpu=0.5"},
		{"return", func(v *variant) { v.PeerTLS = true }, "no scene is left"},
		{"busy cut", func(*variant) {}, `there is no scene "cut"`},
		{"busy", func(v *variant) { v.Members = 6 }, "-members is 6"},
		{"busy", func(v *variant) { v.CPUFactor = 0 }, "-cpu is 0"},
		{"cut", func(v *variant) { v.PeerTLS = true }, "apply only to scenes"},
	} {
		o := options{
			programs:  map[string]string{conclaveName: self, baselineName: self, etcdName: self},
			systems:   []string{conclaveName, etcdName, consulName},
			arguments: strings.Fields(test.arguments),
			variant:   plainVariant,
			runs:      1, parallel: 1, duration: 1,
		}
		test.change(&o.variant)
		trials, err := planTrials(o)
		var titles []string
		for _, planned := range trials {
			titles = append(titles, planned.title())
		}
		got := strings.Join(titles, ", ")
		isWantedError := err != nil && strings.Contains(err.Error(), test.want)
		if got != test.want && !isWantedError {
			t.Errorf("planTrials(%s, %+v) = %q, %v; want %q", test.arguments, o.variant, got, err, test.want)
		}
	}
}

func TestSceneSummaryFromStoredResults(t *testing.T) {
	root := t.TempDir()
	mixed := plainVariant
	mixed.Mixed = mixedHealthy
	for _, r := range []*result{
		sceneResult(conclaveName, "busy", plainVariant, counts{staleCount: 1, endedCount: 7}),
		sceneResult(conclaveName, "busy", plainVariant, counts{staleCount: 1, endedCount: 400, recoverySeconds: never}),
		sceneResult(conclaveName, "busy", mixed, counts{endedCount: 1, endedCount + atBaseline: 900}),
		sceneResult(etcdName, "busy", plainVariant, counts{failedGetsCount: 99}),
	} {
		trials := []trial{r.trial}
		if err := makeTrialDirs(root, trials, true); err != nil {
			t.Fatal(err)
		}
		r.trial = trials[0]
		if err := r.save(); err != nil {
			t.Fatal(err)
		}
	}
	if faultResults, err := loadResults(root); len(faultResults) != 0 || err != nil {
		t.Errorf("loadResults() = %d results of faults, %v; want none", len(faultResults), err)
	}
	results, err := loadResults(filepath.Join(root, scenesDir))
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Split(results.sceneSummary(), "\n")
	if want := "Machine factor of the quotas: 1.25."; !strings.HasSuffix(got[0], want) {
		t.Errorf("sceneSummary() starts with %q, want a line that ends with %q", got[0], want)
	}
	for _, want := range []string{
		"| *Limit* | 300 | 10 | 30 |  |",
		"| Conclave | 7–400 | 0–never | 0 | 1 of 2 |",
		"| Conclave `-mixed=healthy` | 1 (+ 900) | 0 | 0 | 0 of 1, 1 too mild |",
		"| etcd | 0 | 0 | 99 | 0 of 1 |",
	} {
		if !slices.Contains(got, want) {
			t.Errorf("sceneSummary() =\n%s\nwant the line %q", strings.Join(got, "\n"), want)
		}
	}
}

// A directory of plain files stands in for the kernel, since a machine has the cpu controller in only one version.
func TestCgroupQuotaFiles(t *testing.T) {
	for _, test := range []struct {
		v2         bool
		millicores float64
		file, want string
	}{
		{false, 45, "cpu.cfs_quota_us", "4500"},
		{false, noQuota, "cpu.cfs_quota_us", "-1"},
		{true, 45, "cpu.max", "4500"},
		{true, noQuota, "cpu.max", "max"},
	} {
		g := cpuCgroup{dir: t.TempDir(), v2: test.v2}
		path := filepath.Join(g.dir, test.file)
		os.WriteFile(path, nil, 0o600)
		err := g.setQuota(test.millicores)
		if got, _ := os.ReadFile(path); string(got) != test.want || err != nil {
			t.Errorf("setQuota(%v) wrote %q into %s (error: %v), want %q", test.millicores, got, test.file, err, test.want)
		}
	}
}

func TestCgroupNeedsController(t *testing.T) {
	hierarchy := t.TempDir()
	_, err := newCPUCgroup(hierarchy, "member")
	if !strings.Contains(fmt.Sprint(err), "enable the cpu controller") {
		t.Errorf("newCPUCgroup() in a plain directory = %v, want an error that names the controller", err)
	}
	if left, _ := os.ReadDir(hierarchy); len(left) > 0 {
		t.Errorf("newCPUCgroup() left %v behind, want nothing", left)
	}
}
